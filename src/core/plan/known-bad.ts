import type { ClusterSpec, EngineSpec } from "../../config/types.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { BeltError } from "../../util/errors.ts";
import { advice, belt, type Command, type Finding, type Fix } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Observed } from "../observe/observed.ts";
import { isAtLeast, majorOf, upstreamOf } from "./engine-versions.ts";
import type { Change, ChangeAction } from "./planned.ts";

/** A fault of some releases of Docker Engine. */
export interface EngineFault {
  /**
   * `refused`: it is not installed on request without consent. `snapshots`: a leader with it takes no new manager while its snapshot
   * is large. `overlays`: an upgrade into or out of the range gets a warning. `warning`: only `doctor` names it.
   * `inherited`: all older versions have it too, so it is no reason to leave the distribution's package, which may be patched.
   */
  readonly kind: "refused" | "snapshots" | "overlays" | "warning" | "inherited";
  /** The first version with it, and the first one after those. */
  readonly from: string;
  readonly before: string;
  readonly what: string;
  /** A sound release. */
  readonly better: string;
  readonly source: string;
}

/** The newest major version that belt was tested with. A newer one is installed only on request. */
export const newestMajor = 29;

/** The release that belt advises: it has no fault of the table. */
const advised = "29.10.1";

const cutOverlays = {
  kind: "overlays",
  what: "encrypted overlay networks pass no traffic to or from older and newer engines",
  source: "https://github.com/moby/moby/pull/51951",
} as const;

/** All known faults, the worst first. A version that has none of them, or only inherited ones, is sound. */
export const engineFaults: readonly EngineFault[] = [
  {
    kind: "refused",
    from: "29.8.0",
    before: "29.8.1",
    what: "tasks cannot reach services through the address of their own node",
    better: advised,
    source: "https://github.com/moby/moby/issues/53713",
  },
  {
    kind: "refused",
    from: "29.0.0",
    before: "29.0.1",
    what: "on swarm nodes, containers on local networks cannot resolve each other's names",
    better: advised,
    source: "https://github.com/moby/moby/issues/51491",
  },
  {
    kind: "refused",
    from: "28.2.0",
    before: "28.3.0",
    what: "on overlay networks, some containers cannot be reached from other nodes",
    better: "28.3.0",
    source: "https://github.com/moby/moby/issues/50129",
  },
  {
    kind: "refused",
    from: "23.0.0",
    before: "23.0.3",
    what: "encrypted overlay networks may send their traffic unencrypted",
    better: "23.0.3",
    source: "https://github.com/moby/moby/security/advisories/GHSA-33pg-m6jh-5237",
  },
  {
    kind: "snapshots",
    from: "29.1.0",
    before: "29.5.0",
    what: "a leader damages Raft snapshots over 4 MiB on their way to a new or lagging manager, which then lacks secrets and configs",
    better: advised,
    source: "https://github.com/moby/swarmkit/pull/3232",
  },
  { ...cutOverlays, from: "29.0.0", before: "29.2.1", better: advised },
  { ...cutOverlays, from: "25.0.13", before: "25.0.15", better: "25.0.15" },
  {
    kind: "warning",
    from: "29.0.0",
    before: "29.1.5",
    what: "open connections through the routing mesh drop as soon as a task is told to stop",
    better: advised,
    source: "https://github.com/moby/moby/pull/51843",
  },
  {
    kind: "warning",
    from: "29.8.1",
    before: "29.9.0",
    what: "without the userland proxy, tasks cannot reach services through the address of their own node",
    better: advised,
    source: "https://github.com/moby/moby/pull/53723",
  },
  {
    kind: "warning",
    from: "29.8.0",
    before: "29.10.0",
    what: "behind a host firewall, tasks cannot reach published ports through the address of their own node",
    better: advised,
    source: "https://github.com/moby/moby/pull/54006",
  },
  {
    kind: "inherited",
    from: "0",
    before: "29.8.2",
    what: "users of a node can forge frames in encrypted overlay networks",
    better: advised,
    source: "https://github.com/moby/moby/security/advisories/GHSA-6m9p-4h64-m6vh",
  },
  {
    kind: "inherited",
    from: "0",
    before: "29.8.0",
    what: "service names may stop resolving after a node was briefly unreachable",
    better: advised,
    source: "https://github.com/moby/moby/pull/53142",
  },
];

/** The faults of a version as Docker or apt write it. The beginning of several, such as `29.1`, has those that all of them have. */
export function faultsOf(version: string): readonly EngineFault[] {
  const lowest = upstreamOf(version);
  if (lowest.includes("~")) return []; // nothing is known of pre-releases
  const highest = lowest.split(".").length < 3 ? `${lowest}.9999` : lowest;
  return engineFaults.filter(({ from, before }) => isAtLeast(lowest, from) && !isAtLeast(highest, before));
}

/** Whether a version has no known fault, except inherited ones. */
export function isSound(version: string): boolean {
  return faultsOf(version).every(({ kind }) => kind === "inherited");
}

/** Whether belt takes a version unasked: not if its major version is newer than belt knows, and than the one that is `present`. */
export function isKnownMajor(version: string, present = "0"): boolean {
  return majorOf(version) <= Math.max(newestMajor, majorOf(present));
}

/** The faults of a version to warn of: an inherited one only if the same major version has the fix. */
export function warningsFor(version: string): readonly EngineFault[] {
  return faultsOf(version).filter(({ kind, before }) => kind !== "inherited" || majorOf(before) === majorOf(version));
}

/** The fault of one kind that a version has. */
export function faultOf(version: string, kind: EngineFault["kind"]): EngineFault | undefined {
  return faultsOf(version).find((fault) => fault.kind === kind);
}

/** The changes after which a machine may run another engine. */
const installing: ReadonlySet<ChangeAction> = new Set(["create", "replace", "bootstrap", "restart-engine"] as const);

/** What the user has agreed to. */
export interface Allowing {
  /** Install an engine, or add a manager, despite a known fault of Docker Engine. */
  readonly allowBadEngine?: boolean | undefined;
}

/**
 * Refuses versions of the engine that are known to break swarms, as Docker or apt write them.
 *
 * @throws BeltError `guard.bad-engine` for the first one, with its source.
 */
export function refuseBadEngines(versions: readonly string[], { allowBadEngine = false }: Allowing): void {
  for (const version of allowBadEngine ? [] : versions.map(upstreamOf)) {
    const bad = faultOf(version, "refused");
    if (bad)
      throw new BeltError("guard.bad-engine", `Docker Engine ${version} breaks swarms: ${bad.what}; nothing was done`, {
        hint: `Choose ${bad.better}, or allow it with --allow-bad-engine. Source: ${bad.source}`,
      });
  }
}

/** {@link refuseBadEngines} for the version that the file pins, if these changes may install it. */
export function refuseBadPin(
  { engine }: Pick<ClusterSpec, "engine">,
  changes: readonly Change[],
  allowing: Allowing,
): void {
  if (engine.version !== undefined && changes.some(({ action }) => installing.has(action)))
    refuseBadEngines([engine.version], allowing);
}

/** Whether the cluster file lets engines come from Docker's repository. */
export function mayUseDocker({ install }: EngineSpec): boolean {
  return install === "auto" || install === "docker";
}

/** The command that takes a cluster from a running version with this fault to one without it. */
export function wayOut(engine: EngineSpec, { kind, better }: Pick<EngineFault, "kind" | "better">): Command {
  const settings = [
    ...(mayUseDocker(engine) ? [] : ["engine.install=auto"]),
    ...(engine.version === undefined ? [] : [`engine.version=${better}`]),
  ];
  const update = belt("cluster update", ...settings);
  if (engine.version !== undefined) return update;
  // Unasked, belt would stay with the distribution's package.
  const upgrade = kind === "inherited" ? belt("upgrade engine --to-version", better) : belt("upgrade engine");
  return settings.length > 0 ? update.and(upgrade) : upgrade;
}

const isGrave = ({ kind }: EngineFault): boolean => kind === "refused" || kind === "snapshots";

/** The faults of the engines that run, each version and fault once. */
export function runningFaults(engine: EngineSpec, { machines }: Pick<Observed, "machines">) {
  const nodes = machines.flatMap(({ name, node }) => (node ? [{ name, version: upstreamOf(node.engineVersion) }] : []));
  return [...Map.groupBy(nodes, ({ version }) => version)].flatMap(([version, some]) =>
    warningsFor(version).map((fault) => ({
      fault,
      version,
      names: some.map(({ name }) => name),
      fix: wayOut(engine, fault),
    })),
  );
}

/** What `doctor` says of running engines if it has no warning about them. */
export function soundEnginesText({ machines }: Pick<Observed, "machines">): string {
  const faults = new Set(machines.flatMap(({ node }) => (node ? faultsOf(node.engineVersion) : [])));
  if (faults.size === 0) return "all running, with no known fault";
  const whats = [...faults].map(({ what, before }) => `before ${before}, ${what}`);
  return `all running; their only known faults are shared by all older versions: ${whats.join("; ")}`;
}

/** The grave faults of the version that the file pins, or else of those that run. */
export function badEngineFindings({ engine }: Pick<ClusterSpec, "engine">, observed: Observed): readonly Finding[] {
  const { version: pin } = engine;
  const faulty = (name: string, version: string, { what }: EngineFault, fix: Fix): Finding =>
    advice("engines.known-fault", name, `Docker Engine ${version}: ${what}`, fix);
  if (pin !== undefined)
    return faultsOf(pin)
      .filter(isGrave)
      .map((fault) => faulty("docker", pin, fault, `set engine.version to ${fault.better}`));
  return runningFaults(engine, observed)
    .filter(({ fault }) => isGrave(fault))
    .flatMap(({ fault, version, names, fix }) => names.map((name) => faulty(name, version, fault, fix)));
}

/** The grave faults of the engines that run, or `all` of them, as text and with the way out. */
export function engineRisks(
  { engine }: Pick<ClusterSpec, "engine">,
  observed: Pick<Observed, "machines">,
  all: boolean,
): readonly string[] {
  return runningFaults(engine, observed)
    .filter(({ fault }) => all || isGrave(fault))
    .map(
      ({ fault, version, names, fix }) =>
        `Docker Engine ${version} on ${compressNames(names)}: ${fault.what}. To upgrade: ${fix}`,
    );
}

/** Whether one of these nodes gets a version whose encrypted overlays do not work with its present one. */
export function cutsOverlays(upgrades: readonly { readonly node: SwarmNode; readonly to: string }[]): boolean {
  return upgrades.some(({ node, to }) => !faultOf(node.engineVersion, "overlays") !== !faultOf(to, "overlays"));
}
