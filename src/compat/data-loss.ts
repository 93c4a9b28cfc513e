import type { UpOptions as CurrentUpOptions } from "../api/approvals.ts";
import type { Cluster } from "../api/types.ts";
import type { DataLossConsent, Overrides } from "../core/run/overrides.ts";
import type { Resizing as CurrentResizing } from "../ops/rollout/resize.ts";

/** Programs may read this member of the types below, so it stays required there. No method needs it. */
interface RequiredAlias {
  /** @deprecated Use `allowDataLoss`, which comes first if both are set. */
  readonly moveLocalVolumes: boolean;
}

/** @deprecated Use {@link Overrides}. */
export interface Leniency extends Omit<Overrides, keyof RequiredAlias>, RequiredAlias {}

/** The options of `up`. */
export interface UpOptions extends Omit<CurrentUpOptions, keyof RequiredAlias>, RequiredAlias {}

/** The machines to resize, and their new size. */
export interface Resizing extends Omit<CurrentResizing, keyof RequiredAlias>, RequiredAlias {}

/** A cluster whose methods take `moveLocalVolumes` for `allowDataLoss`. */
export function withDataLossAlias(cluster: Cluster): Cluster {
  const { machines, nodes, stacks, services, volumes, rotation } = cluster;
  return {
    ...aliased(cluster),
    machines: aliased(machines),
    nodes: aliased(nodes),
    stacks: aliased(stacks),
    services: aliased(services),
    rotation: aliased(rotation),
    // A move has never known the alias, so options that are shared with other calls must not lift its guard.
    volumes: { ...aliased(volumes), move: volumes.move, planMove: volumes.planMove },
  };
}

function aliased<Subject extends object>(subject: Subject): Subject {
  const members = Object.entries(subject).map(([name, member]) => [
    name,
    typeof member === "function" ? (...args: readonly unknown[]) => member(...args.map(renamed)) : member,
  ]);
  return { ...subject, ...Object.fromEntries(members) };
}

function renamed(options: unknown): unknown {
  if (typeof options !== "object" || options === null) return options;
  if ("overrides" in options) return { ...options, overrides: renamed(options.overrides) };
  const { moveLocalVolumes, allowDataLoss = moveLocalVolumes }: DataLossConsent = options;
  return moveLocalVolumes === undefined ? options : { ...options, allowDataLoss };
}
