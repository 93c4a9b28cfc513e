/** What work on a service's volumes changes in its spec. Each change is noted in a label, from which any operator can undo it. */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import { parseJson } from "../../util/text/json.ts";
import type { RawObject } from "../engine.ts";
import { objectAt, present, withLabel } from "./previous-spec.ts";

/** The label of a service that is scaled to 0 while its volumes are copied. */
export const haltLabel = "belt.halted";

/** The label of a service that is tied to the node to which its volumes were moved. */
const pinLabel = "belt.pinned";

/** No node meets this constraint. It halts global services and jobs, which cannot be scaled. */
const nowhere = `node.labels.${haltLabel}==never`;

const lackedSchema = z.object({ name: z.string(), machine: z.string(), hasNoBackup: z.boolean().optional() });

/** Missing data: the name of its backups, and the machine that had it, if that is known. */
export type LackedData = Readonly<z.infer<typeof lackedSchema>>;

const haltSchema = z.object({
  command: z.string(),
  node: z.string(),
  replicas: z.number(),
  /** The name of the lease that the command renews while it lives. Without one, it holds the cluster's lock. */
  lease: z.string().optional(),
  /** Set after the loss of the swarm or of a machine; empty if it only waits for its stack. `node` is empty if its data was on several. */
  lacks: z.array(lackedSchema).readonly().optional(),
  /** Set if it keeps running where its data has survived, with one task on each node: the host names of all other nodes. */
  avoids: z.array(z.string()).readonly().optional(),
  /** With `avoids`: the owner's limit of replicas per node. */
  perNode: z.number().optional(),
});

/** The command that has stopped a service, the node with its data, and how many replicas it had. */
export type Halt = Readonly<z.infer<typeof haltSchema>>;

const pinSchema = z.object({
  node: z.string(),
  /** The constraints on a node's name or id that the pin stands in for, also those of earlier revisions. */
  replaces: z.array(z.string()),
  /** The owner's constraints. */
  before: z.array(z.string()),
});

type Pin = Readonly<z.infer<typeof pinSchema>>;

/** Why a service is stopped. One that somebody has scaled up since is not. */
export function haltOf(spec: RawObject): Halt | undefined {
  const halt = noted(spec, haltLabel, haltSchema);
  if (!halt) return undefined;
  const isStopped =
    isScalable(spec) && !halt.avoids
      ? replicasIn(spec) === 0
      : barsOf(halt).every((one) => constraintsOf(spec).includes(one));
  return isStopped ? halt : undefined;
}

/** A service's spec without tasks, or without tasks on the nodes that it `avoids`. */
export function haltedSpec(spec: RawObject, why: Omit<Halt, "replicas">): RawObject {
  const own = resumedSpec(spec);
  const perNode = why.avoids && objectAt(objectAt(own, "TaskTemplate"), "Placement")["MaxReplicas"];
  const halt = { ...why, replicas: replicasIn(own), perNode };
  const stopped =
    isScalable(own) && !why.avoids
      ? scaled(own, 0)
      : constrained(own, [...constraintsOf(own), ...barsOf(why)], isScalable(own) ? { MaxReplicas: 1 } : {});
  return withLabel(stopped, haltLabel, JSON.stringify(halt));
}

/** A spec without what {@link haltedSpec} changed. */
export function resumedSpec(spec: RawObject): RawObject {
  const halt = haltOf(spec);
  const own = withLabel(spec, haltLabel, undefined);
  if (!halt) return own;
  if (isScalable(spec) && !halt.avoids) return scaled(own, halt.replicas);
  const constraints = constraintsOf(spec);
  // The owner may have the same constraint.
  for (const bar of barsOf(halt)) constraints.splice(constraints.lastIndexOf(bar), 1);
  return constrained(own, constraints, halt.avoids && { MaxReplicas: halt.perNode });
}

function barsOf({ avoids }: Pick<Halt, "avoids">): readonly string[] {
  return avoids?.map((name) => `node.hostname!=${name}`) ?? [nowhere];
}

/** @throws BeltError `guard.data` for a halted service: its tasks must not start before its volumes are in place. */
export function refuseHalted(spec: RawObject): void {
  const halt = haltOf(spec);
  if (halt)
    throw new BeltError("guard.data", `${spec["Name"]} is stopped for work on its volumes that has not finished`, {
      hint: `Finish that first: ${halt.command}`,
    });
}

/** Whether a constraint ties a service to one node, by its name or its id. */
export function namesNode(constraint: string): boolean {
  return /^node\.(?:hostname|id)==/.test(plain(constraint));
}

/** A spec whose tasks run on this node alone, whichever node its owner has named. */
export function pinnedSpec(spec: RawObject, node: string): RawObject {
  const own = unpinnedSpec(spec);
  const named = constraintsOf(own).filter(namesNode).map(plain);
  const replaces = [...new Set([...(pinOf(spec)?.replaces ?? []), ...named])].filter((one) => one !== on(node));
  return replaces.length === 0 && named.length > 0 ? own : withPin(own, { node, replaces });
}

/** A spec without what {@link pinnedSpec} changed. */
export function unpinnedSpec(spec: RawObject): RawObject {
  const pin = pinOf(spec);
  const unlabelled = withLabel(spec, pinLabel, undefined);
  if (!pin) return unlabelled;
  const now = constraintsOf(spec);
  const isAsPinned = isDeepStrictEqual(now.toSorted(), constraintsWith(pin).toSorted()); // Docker's client sorts them
  const edited = [...now.filter((one) => one !== on(pin.node)), ...pin.before.filter(namesNode)];
  return constrained(unlabelled, isAsPinned ? pin.before : edited);
}

/** A spec of the owner's with the pin that the service has now. One that names yet another node is meant to go there, and gets none. */
export function pinnedLike(spec: RawObject, live: RawObject): RawObject {
  const [own, pin] = [unpinnedSpec(spec), pinOf(live)];
  if (!pin) return own;
  const known = [...pin.replaces, on(pin.node)];
  return constraintsOf(own).every((one) => !namesNode(one) || known.includes(plain(one))) ? withPin(own, pin) : own;
}

/** The pin of a service, unless somebody has removed its constraint. */
export function pinOf(spec: RawObject): Pin | undefined {
  const pin = noted(spec, pinLabel, pinSchema);
  return pin && constraintsOf(spec).includes(on(pin.node)) ? pin : undefined;
}

function withPin(own: RawObject, { node, replaces }: Omit<Pin, "before">): RawObject {
  const pin = { node, replaces, before: constraintsOf(own) };
  return withLabel(constrained(own, constraintsWith(pin)), pinLabel, JSON.stringify(pin));
}

function constraintsWith({ node, before }: Pin): readonly string[] {
  return [...before.filter((one) => !namesNode(one)), on(node)];
}

function on(node: string): string {
  return plain(`node.hostname==${node}`);
}

/** The swarm ignores case, and spaces around the operator. */
function plain(constraint: string): string {
  return constraint.replace(/\s/g, "").toLowerCase();
}

function noted<T>(spec: RawObject, label: string, schema: z.ZodType<T>): T | undefined {
  const text = objectAt(spec, "Labels")[label];
  return typeof text === "string" ? schema.safeParse(parseJson(text)).data : undefined;
}

/** The placement constraints of a spec, as written. */
export function constraintsOf(spec: RawObject): string[] {
  const { Constraints } = objectAt(objectAt(spec, "TaskTemplate"), "Placement");
  return Array.isArray(Constraints) ? Constraints.map(String) : [];
}

function constrained(spec: RawObject, constraints: readonly string[], limits: RawObject = {}): RawObject {
  const template = objectAt(spec, "TaskTemplate");
  const Constraints = constraints.length > 0 ? constraints : undefined;
  return {
    ...spec,
    TaskTemplate: { ...template, Placement: present({ ...objectAt(template, "Placement"), Constraints, ...limits }) },
  };
}

function isScalable(spec: RawObject): boolean {
  const { Global, GlobalJob, ReplicatedJob } = objectAt(spec, "Mode");
  return !(Global || GlobalJob || ReplicatedJob);
}

function replicasIn(spec: RawObject): number {
  return Number(objectAt(objectAt(spec, "Mode"), "Replicated")["Replicas"] ?? 1);
}

function scaled(spec: RawObject, Replicas: number): RawObject {
  return { ...spec, Mode: { Replicated: { Replicas } } };
}
