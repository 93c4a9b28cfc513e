import { BeltError } from "../../../util/errors.ts";
import { type EngineUpgrade, outgrowsDistro, upgradeOf } from "../../plan/engine-upgrade.ts";
import { readMadison } from "../../plan/engine-versions.ts";
import { mayUseDocker } from "../../plan/known-bad.ts";
import { field, mustRunScript } from "../steps/script.ts";
import { inspectingFirst, type Step, type StepContext } from "../steps/step.ts";
import { waitReady } from "../steps/wait-ready.ts";
import { type AptHost, aptFunctions, installFailed, installPackages, runApt } from "./apt.ts";
import { addDockerRepository, listDockerRepository } from "./docker-repository.ts";
import { runtimeIn, runtimeLines } from "./runtime.ts";
import { dockerRepositoryOf } from "./systems.ts";

/**
 * Asks apt on a machine, with fresh lists, for the engine, containerd and runc to upgrade to; Docker's repository too, if the
 * distribution has no suitable engine and the cluster file allows it. Nothing is installed.
 *
 * @param desired such as `29.1`; if absent, the version that apt prefers, unless that has a known fault or an unknown major version.
 * @throws BeltError `engine.unfit` if the engine is not from a package, `engine.install` if there is no such version.
 */
export async function findUpgrade(
  host: AptHost,
  desired: string | undefined,
  signal: AbortSignal,
): Promise<EngineUpgrade> {
  const script = { title: "look for newer engines", readOnly: true, text: findScript };
  const result = await runApt(host, script, signal);
  const { connection } = host;
  if (result.code !== 0) throw installFailed(connection.name, `cannot ${script.title}`, result);
  const [engine, installed] = [field(result.fields, "engine"), field(result.fields, "installed")];
  if (engine === "")
    throw new BeltError(
      "engine.unfit",
      `${connection.name}: belt cannot upgrade Docker Engine, because it was not installed with apt`,
      {
        hint: "Upgrade it the way it was installed, or recreate the machine.",
      },
    );
  const client = field(result.fields, "client") || undefined;
  const candidate = field(result.fields, "candidate");
  const isFormer = field(result.fields, "former") === "yes";
  const all = readMadison(result.output);
  const own = all.filter((one) => one.package === engine || one.package === client);
  const packages = { engine, installed, isFormer, client, candidate, known: own, runtime: runtimeIn(result.fields) };
  const url = dockerRepositoryOf(field(result.fields, "system"));
  if (!url || !mayUseDocker(host.engineSpec) || !outgrowsDistro(packages, desired))
    return upgradeOf(connection.name, packages, desired);
  if (all.some((one) => one.package === "docker-ce"))
    return upgradeOf(connection.name, { ...packages, known: all }, desired);
  const known = [...(await listDockerRepository(host, url, signal)), ...own];
  const upgrade = upgradeOf(connection.name, { ...packages, known }, desired);
  return { ...upgrade, addsRepository: upgrade.engine.source === "docker" };
}

const findScript = `${aptFunctions}
for pair in docker-ce:docker-ce-cli docker.io:docker-cli; do
  engine=\${pair%%:*} client=\${pair#*:}
  there "$engine" || continue
  refresh || quietly apt-cache policy "$engine" || { tail -n 60 "$log"; rm -f "$log"; exit 1; } # old lists will do
  rm -f "$log"
  say engine "$engine"
  say installed "$(dpkg-query -W -f '\${Version}' "$engine")"
  say candidate "$(LC_ALL=C apt-cache policy "$engine" | sed -n 's/^ *Candidate: //p')"
  pid=$(systemctl show -p MainPID docker.service)
  case $(readlink "/proc/\${pid#MainPID=}/exe") in *' (deleted)') say former yes ;; esac
  say system "$(. /etc/os-release && echo "$ID")"
  if there "$client"; then say client "$client"; fi
  ${runtimeLines}
  apt-cache madison docker-ce docker-ce-cli docker.io docker-cli 2>/dev/null
  return 0
done
rm -f "$log"`;

/**
 * Installs another version of the engine, or of its runtime. Its node must not have tasks then: the engine stops, and the next step starts it.
 *
 * @throws BeltError `engine.install` if apt fails; the engine that is there then runs on.
 */
export function upgradeEngine(upgrade: Omit<EngineUpgrade, "engine">): Step {
  const detail = `Docker Engine ${upgrade.to}`;
  return inspectingFirst({
    phase: "engine",
    title: "Docker Engine",
    look: async ({ facts }) => {
      if (upgrade.isInstalled && facts.engineVersion !== undefined) return { detail, changes: [] };
      return { detail, changes: [`install ${detail}`], restarts: true, act: install };
    },
  });

  async function install(context: StepContext, signal: AbortSignal) {
    await waitReady(context, signal);
    await context.beforeChange();
    if (upgrade.addsRepository) await addDockerRepository(context, signal);
    const power = (verb: "start" | "stop") =>
      mustRunScript(context.connection, { title: `${verb} the engine`, text: `systemctl ${verb} ${units}` }, signal);
    try {
      await installPackages(context, upgrade, signal);
    } catch (error) {
      if (!signal.aborted) await power("start").catch(() => {}); // the first error matters
      throw error;
    }
    await power("stop"); // if the packages left the former one running
    context.facts = { ...context.facts, engineActive: false };
    return { effect: "changed", detail } as const;
  }
}

const units = "docker.socket docker.service";
