import { hostSpecFor } from "../../../config/schema/host-settings.ts";
import type { ClusterSpec, EngineSpec } from "../../../config/types.ts";
import type { Dependencies } from "../../../state/dependencies.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { isBeltError } from "../../../util/errors.ts";
import { parseRange } from "../../../util/ranges/ranges.ts";
import { CopiedHosts } from "../copied-hosts.ts";
import { parseHostArguments } from "./host-words.ts";
import { type HostReport, type LookedAt, probeHost } from "./look.ts";

/** How many hosts are inspected at a time. */
const sideBySide = 8;

/** What to compare the hosts with. */
export interface ProbeOptions {
  /** The cluster whose machines can be named; without one, beltkit's default engine settings apply. */
  readonly spec: ClusterSpec | undefined;
  readonly jump: string | undefined;
  readonly hostKeys: "strict" | "accept-new";
}

/** One inspected host, or why it could not be inspected. */
type Looked =
  | { readonly kind: "seen"; readonly name: string; readonly report: HostReport }
  | { readonly kind: "failed"; readonly name: string; readonly error: unknown };

/**
 * Inspects hosts, named as typed by the user or by their machine names in a cluster file. It changes nothing.
 *
 * @throws BeltError `usage.invalid` for a word that is not a host.
 */
export async function probeHosts(
  words: readonly string[],
  options: ProbeOptions,
  deps: Pick<Dependencies, "clock" | "env" | "run">,
  signal: AbortSignal,
): Promise<readonly Looked[]> {
  const targets = words.flatMap((word) => targetsOf(word, options));
  const results = await mapBounded(targets, sideBySide, (target) => probeHost(target, deps, signal));
  signal.throwIfAborted();
  const copies = new CopiedHosts();
  return targets.map(({ name }, index): Looked => {
    const result = results[index];
    if (result?.status === "fulfilled") {
      const { machineId, warnings } = result.value;
      const copy = copies.note(name, machineId);
      return { kind: "seen", name, report: { ...result.value, warnings: [...warnings, ...(copy ? [copy] : [])] } };
    }
    return { kind: "failed", name, error: result?.reason };
  });
}

function targetsOf(word: string, { spec, jump, hostKeys }: ProbeOptions): readonly LookedAt[] {
  const common = { engineSpec: spec?.engine ?? asUsual, dataPathPort: spec?.swarm.dataPathPort, hostKeys };
  const named = machinesNamed(word, spec);
  if (named.length > 0)
    return named.map(({ name, group, host }) => ({
      ...common,
      name,
      hostSpec: spec && hostSpecFor(spec, group),
      privateAddress: host.privateAddress,
      host: { address: host.address, user: host.user, port: host.port, jump: jump ?? host.jump },
    }));
  return parseHostArguments([word]).map(({ name, address, user, port }) => ({
    ...common,
    name: name ?? address,
    hostSpec: spec?.host,
    privateAddress: undefined,
    host: { address, user: user ?? spec?.ssh.user, port, jump: jump ?? spec?.ssh.jump },
  }));
}

/** The hosts of the file that a range names; none unless all of them are in the file. */
function machinesNamed(word: string, spec: ClusterSpec | undefined) {
  const hosts = new Map(
    (spec?.machines ?? []).flatMap(({ name, group, host }) => (host ? [[name, { name, group, host }] as const] : [])),
  );
  const names = rangeOf(word);
  return names.every((name) => hosts.has(name)) ? names.flatMap((name) => hosts.get(name) ?? []) : [];
}

function rangeOf(word: string): readonly string[] {
  try {
    return parseRange(word);
  } catch (error) {
    if (isBeltError(error, "usage.invalid")) return [];
    throw error;
  }
}

/** The settings of a cluster file without `engine`. */
const asUsual: EngineSpec = { version: undefined, install: "auto", api: "members", daemon: {}, mirrors: [] };
