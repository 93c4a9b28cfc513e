import { isDeepStrictEqual } from "node:util";
import { parseExactly } from "../../util/text/json.ts";
import type { RawObject, ServiceSpecs, SwarmService } from "../engine.ts";
import { resumedSpec, unpinnedSpec } from "./data-spec.ts";
import { isObject, isSameSpec, objectAt, openPrevious, present, sealPrevious, withLabel } from "./previous-spec.ts";

/**
 * The label on a service whose spec beltkit has changed for a moment, with the values before. Any command of any operator can
 * restore them from it.
 */
const noteLabel = "belt.away";

/** The label with the owner's previous spec: the engine keeps only one, and every move replaces it. */
const previousLabel = "belt.previous";

/** The label on a service that waits for stopped nodes, with its placement before. It outlasts the moves of other commands. */
const holdLabel = "belt.home";

/** The label with the number of updates that beltkit has forced, which are not the owner's. */
const forcedLabel = "belt.forced";

/** A placement that keeps a service's tasks with their data. */
export interface Hold {
  /** The host names of the nodes with the data. */
  readonly homes: readonly string[];
  /** Their machines, if those have other names. A node may be removed while its machine is replaced. */
  readonly machines?: readonly string[];
  /** What is added to its constraints. */
  readonly constraints: readonly string[];
  readonly perNode?: number | undefined;
}

/** What {@link holdLabel} holds. */
interface HoldNote extends Hold {
  readonly before: unknown;
}

/** Which nodes a service's tasks should leave. */
export interface Exclusion {
  readonly nodeIds: readonly string[];
  /** How many tasks move before the update rests, so that the spec can be restored. 0 for all. */
  readonly tasks: number;
  /** How often the same was asked for before. The engine restarts an update only for a different spec. */
  readonly again?: number;
}

/** What {@link noteLabel} holds. */
interface Note extends Exclusion {
  readonly before: RawObject;
  /** Absent in the notes of 0.1.0, which replaced all update settings. */
  readonly keepsPace?: boolean;
}

type Specs = Pick<ServiceSpecs, "spec" | "previous">;

/** The least rest of an update that moves only some tasks, in nanoseconds. */
const restNs = 30e9;

/** What the engine does where a spec has no update or rollback settings. */
const usualSettings = { Parallelism: 1, FailureAction: "pause", MaxFailureRatio: 0, Order: "stop-first" };

/**
 * A service's spec with which its tasks leave nodes, each new one running before its old one stops. The tasks on other nodes stay:
 * the engine replaces only tasks whose node no longer fits. Pace and failure action stay the owner's, because any update that is made
 * meanwhile inherits them.
 */
export function excludingSpec(spec: RawObject, exclusion: Exclusion): RawObject {
  const own = ownSpec(spec);
  const note = { ...exclusion, keepsPace: true, before: changedPart(own) };
  return withPart(withLabel(own, noteLabel, JSON.stringify(note)), partExcluded(note));
}

/** A service's spec without what {@link excludingSpec} changed, with everything that was changed since. */
export function ownSpec(spec: RawObject): RawObject {
  const text = objectAt(spec, "Labels")[noteLabel];
  if (typeof text !== "string") return spec;
  const note = readNote(text);
  const own = withLabel(spec, noteLabel, undefined);
  if (!note) return own;
  const now = changedPart(spec);
  const restored = Object.entries(partExcluded(note)).map(([key, ours]) => {
    const isPartly = key !== "Placement" && !isDeepStrictEqual(now[key], ours);
    return [key, undo(now[key], ours, isPartly ? (note.before[key] ?? usualSettings) : note.before[key])];
  });
  return withPart(own, { ...now, ...Object.fromEntries(restored) });
}

/** A service's spec with which its tasks start only on the nodes with their data. Those that run there stay. */
export function holdingSpec(spec: RawObject, hold: Hold): RawObject {
  const own = releasedSpec(spec);
  const part = changedPart(own);
  const note = { ...hold, before: part["Placement"] };
  return withPart(withLabel(own, holdLabel, JSON.stringify(note)), { ...part, Placement: placementHeld(note) });
}

/** A service's spec without what {@link holdingSpec} changed, with everything that was changed since. */
export function releasedSpec(spec: RawObject): RawObject {
  const note = readHold(objectAt(spec, "Labels"));
  if (!note) return spec;
  const part = changedPart(spec);
  const Placement = undo(part["Placement"], placementHeld(note), note.before);
  return withPart(withLabel(spec, holdLabel, undefined), { ...part, Placement });
}

/** The nodes that a service with these labels waits for, if any. */
export function homesIn(labels: RawObject): Pick<SwarmService, "waitsFor" | "waitsForMachines"> {
  const note = readHold(labels);
  return note ? { waitsFor: note.homes, ...(note.machines && { waitsForMachines: note.machines }) } : {};
}

/** Which of a service's specs must be rewritten, by their labels: one that sends tasks away, or a hold that has ended. */
export function noteIn(labels: RawObject, previous: RawObject): SwarmService["note"] {
  if (noteLabel in labels) return "current";
  return noteLabel in previous || (holdLabel in previous && !(holdLabel in labels)) ? "previous" : "none";
}

/** Whether the last update of a service was its owner's: beltkit's own change nothing but what they note. */
export function isOwnersUpdate({ spec, previous }: Specs): boolean {
  return previous !== undefined && !isSameSpec(ownersSpec(spec), ownersSpec(previous));
}

/** The spec that a service's owner had before their last update, however often beltkit has moved it since. */
export function ownersPrevious({ id, spec, previous }: Specs & Pick<ServiceSpecs, "id">): RawObject | undefined {
  if (previous && isOwnersUpdate({ spec, previous })) return ownersSpec(previous);
  const sealed = objectAt(spec, "Labels")[previousLabel];
  return typeof sealed === "string" ? openPrevious(id, ownersSpec(spec), sealed) : undefined;
}

/** A service's spec with {@link ownersPrevious} in a label; without the label if there is none, or it is too large. */
export function keepingPrevious(service: Specs & Pick<ServiceSpecs, "id">): RawObject {
  const previous = ownersPrevious(service);
  const sealed = previous && sealPrevious(service.id, ownersSpec(service.spec), previous);
  return withLabel(service.spec, previousLabel, sealed);
}

/**
 * The spec to write next so that a service has its own one again, and so that a rollback does not bring ours back; `undefined`
 * if nothing is left to do.
 */
export function specToRestore(service: Specs & Pick<ServiceSpecs, "id">): RawObject | undefined {
  return hasNote(service) ? ownSpec(keepingPrevious(service)) : undefined;
}

/** Whether a service's spec, or the one that the engine would roll back to, is left over from a move or a hold. */
export function hasNote({ spec, previous = {} }: Specs): boolean {
  return noteIn(objectAt(spec, "Labels"), objectAt(previous, "Labels")) !== "none";
}

/** The ids of the nodes that a spec sends tasks away from. */
export function nodesLeft(spec: RawObject): readonly string[] {
  return readNote(String(objectAt(spec, "Labels")[noteLabel]))?.nodeIds ?? [];
}

/** A spec with nothing of beltkit in it. */
export function ownersSpec(spec: RawObject): RawObject {
  const own = withLabel(unpinnedSpec(resumedSpec(releasedSpec(ownSpec(spec)))), previousLabel, undefined);
  return forcedLabel in objectAt(own, "Labels")
    ? withLabel(forced(own, -timesForced(own)), forcedLabel, undefined)
    : own;
}

/**
 * A service's spec with which the swarm replaces all its tasks. It must be the last write for now: the scheduler forgets a task that
 * waits for a node once its service has been written again.
 */
export function forcingSpec(spec: RawObject): RawObject {
  return withLabel(forced(spec, 1), forcedLabel, String(timesForced(spec) + 1));
}

function timesForced(spec: RawObject): number {
  return Number(objectAt(spec, "Labels")[forcedLabel]) || 0;
}

function forced(spec: RawObject, times: number): RawObject {
  const template = objectAt(spec, "TaskTemplate");
  const ForceUpdate = Math.max(0, Number(template["ForceUpdate"] ?? 0) + times);
  return { ...spec, TaskTemplate: { ...template, ForceUpdate } };
}

/** The part of a spec that moving tasks changes. */
function changedPart({ UpdateConfig, RollbackConfig, ...spec }: RawObject): RawObject {
  const { Placement } = objectAt(spec, "TaskTemplate");
  return present({ Placement, UpdateConfig, RollbackConfig });
}

function withPart(spec: RawObject, { Placement, UpdateConfig, RollbackConfig }: RawObject): RawObject {
  const TaskTemplate = present({ ...objectAt(spec, "TaskTemplate"), Placement });
  return present({ ...spec, TaskTemplate, UpdateConfig, RollbackConfig });
}

function partExcluded({ before, nodeIds, tasks, keepsPace }: Note): RawObject {
  const placement = objectAt(before, "Placement");
  const { Constraints: constraints } = placement;
  const own = Array.isArray(constraints) ? constraints : [];
  const added = nodeIds.map((id) => `node.id!=${id}`).filter((constraint) => !own.includes(constraint));
  const Placement = { ...placement, Constraints: [...own, ...added] };
  const startingFirst = (settings: unknown): RawObject => ({
    ...(isObject(settings) ? settings : usualSettings),
    Order: "start-first",
  });
  const update = startingFirst(keepsPace ? before["UpdateConfig"] : { ...usualSettings, Parallelism: 0 });
  const Delay = keepsPace ? Math.max(restNs, Number(update["Delay"]) || 0) : 24 * 3600e9;
  const UpdateConfig = tasks === 0 ? update : { ...update, Parallelism: tasks, Delay };
  // A failed update rolls back to this spec, and so continues the move.
  return { Placement, UpdateConfig, ...(keepsPace && { RollbackConfig: startingFirst(before["RollbackConfig"]) }) };
}

function placementHeld({ before, constraints, perNode }: HoldNote): RawObject {
  const placement = isObject(before) ? before : {};
  const own = Array.isArray(placement["Constraints"]) ? placement["Constraints"] : [];
  const all = [...own, ...constraints];
  return { ...placement, ...(all.length > 0 && { Constraints: all }), ...(perNode && { MaxReplicas: perNode }) };
}

/** The value before our change, with what others have changed since. */
function undo(now: unknown, ours: unknown, before: unknown): unknown {
  if (isDeepStrictEqual(now, ours)) return before;
  if (Array.isArray(now) && Array.isArray(ours)) {
    const kept: readonly unknown[] = Array.isArray(before) ? before : [];
    return now.filter((item) => !ours.includes(item) || kept.includes(item));
  }
  if (!isObject(now) || !isObject(ours)) return now;
  const old = isObject(before) ? before : {};
  const keys = [...new Set([...Object.keys(old), ...Object.keys(now)])];
  return present(Object.fromEntries(keys.map((key) => [key, undo(now[key], ours[key], old[key])])));
}

function readHold({ [holdLabel]: text }: RawObject): HoldNote | undefined {
  if (typeof text !== "string") return undefined;
  try {
    const { homes, machines, constraints, perNode, before } = Object(parseExactly(text));
    if (!Array.isArray(homes) || !Array.isArray(constraints)) return undefined;
    return {
      homes: homes.map(String),
      ...(Array.isArray(machines) && { machines: machines.map(String) }),
      constraints: constraints.map(String),
      perNode: Number(perNode) || 0,
      before,
    };
  } catch {
    return undefined; // someone else changed the label
  }
}

function readNote(text: string): Note | undefined {
  try {
    const note: unknown = parseExactly(text);
    if (!isObject(note)) return undefined;
    const { before, nodeIds, tasks, keepsPace } = note;
    if (!isObject(before) || !Array.isArray(nodeIds)) return undefined;
    return { nodeIds: nodeIds.map(String), tasks: Number(tasks), before, keepsPace: keepsPace === true };
  } catch {
    return undefined; // someone else changed the label
  }
}
