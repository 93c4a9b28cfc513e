import { withClient } from "../../plan/engine-choice.ts";
import { type PackageVersion, pickVersion, readMadison } from "../../plan/engine-versions.ts";
import { field } from "../steps/script.ts";
import type { StepContext } from "../steps/step.ts";
import { aptFunctions, installFailed, runApt } from "./apt.ts";
import type { SupportedSystem } from "./systems.ts";

/** An engine that apt can install, and the arguments for that. */
export interface EngineOffer {
  readonly engine: PackageVersion;
  readonly packages: readonly string[];
}

/**
 * Finds the distribution's own engine: of this version if it still has that, else the one that apt prefers. The lists are refreshed
 * first, because those of an image name versions that have left the archive.
 *
 * @throws BeltError `engine.install` if there is none.
 */
export async function findDistroEngine(
  context: StepContext,
  { enginePackage, clientPackage }: SupportedSystem,
  version: string | undefined,
  signal: AbortSignal,
): Promise<EngineOffer> {
  const script = { title: "find the distribution's package", text: findScript, args: [enginePackage, clientPackage] };
  const result = await runApt(context, script, signal);
  const found = readMadison(result.output);
  const engines = found.filter((one) => one.package === enginePackage);
  const preferred = engines.filter((one) => one.version === field(result.fields, "candidate"));
  const engine =
    [...preferred, ...engines].find(({ upstream }) => upstream === version) ??
    preferred[0] ??
    pickVersion(engines, undefined);
  if (result.code !== 0 || !engine)
    throw installFailed(context.machine.name, `apt does not know ${enginePackage}`, result);
  const packages = withClient(engine, found, clientPackage);
  // An engine from backports may have no client of its own version.
  const lacksClient = packages.length === 1 && found.some((one) => one.package === clientPackage);
  return { engine, packages: lacksClient ? [...packages, clientPackage] : packages };
}

const findScript = `${aptFunctions}
refresh
[ -n "$(apt-cache madison "$1" 2>/dev/null | grep Packages)" ] || { tail -n 20 "$log"; rm -f "$log"; exit 1; }
rm -f "$log"
say candidate "$(LC_ALL=C apt-cache policy "$1" | sed -n 's/^ *Candidate: //p')"
apt-cache madison "$@" 2>/dev/null
true`;
