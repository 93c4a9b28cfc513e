import { isDeepStrictEqual } from "node:util";
import { parseExactly } from "../../util/text/exact-json.ts";
import type { RawObject, ServiceSpecs } from "../engine.ts";

/**
 * The label on a service whose spec beltkit has changed for a moment, with the values before. Any command of any operator can
 * restore them from it.
 */
const noteLabel = "belt.away";

/** Which nodes a service's tasks should leave. */
export interface Away {
  readonly nodeIds: readonly string[];
  /** How many tasks move; the others stay until the spec is restored. 0 for all. */
  readonly tasks: number;
  /** How often the same was asked for before. The engine begins an update anew only for another spec. */
  readonly again?: number;
}

/** How long the engine waits after so many tasks before it replaces more: longer than any move takes, in nanoseconds. */
const pauseNs = 24 * 3_600_000_000_000;

/**
 * A service's spec with which its tasks leave nodes, each new one running before its old one stops; after a failure, the old ones
 * stay. The tasks on other nodes stay, too: the engine replaces only tasks whose node no longer fits.
 */
export function awaySpec(spec: RawObject, away: Away): RawObject {
  const own = ownSpec(spec);
  const before = changedPart(own);
  const note = JSON.stringify({ ...away, before });
  return withPart({ ...own, Labels: { ...objectAt(own, "Labels"), [noteLabel]: note } }, partAway(before, away));
}

/** A service's spec as its owner wants it: without what {@link awaySpec} changed, with everything that was changed since. */
export function ownSpec(spec: RawObject): RawObject {
  const { [noteLabel]: text, ...labels } = objectAt(spec, "Labels");
  if (typeof text !== "string") return spec;
  const note = readNote(text);
  const own = { ...spec, Labels: labels };
  if (!note) return own;
  const part = undo(changedPart(spec), partAway(note.before, note), note.before);
  return withPart(own, isObject(part) ? part : {});
}

/** Whether the labels of a spec have the note of {@link awaySpec}. */
export function isNoted(labels: RawObject | undefined): boolean {
  return labels?.[noteLabel] !== undefined;
}

/**
 * The spec to write next so that a service has its own one again, and so that a rollback does not bring ours back; `undefined`
 * if nothing is left to do. The engine keeps one spec for a rollback: the one before the last update.
 */
export function specToRestore({ spec, previous }: Pick<ServiceSpecs, "spec" | "previous">): RawObject | undefined {
  if (isNoted(objectAt(spec, "Labels"))) return ownSpec(spec);
  return previous && isNoted(objectAt(previous, "Labels")) ? spec : undefined;
}

/** The part of a spec that moving tasks changes: `Placement` of its task template, and `UpdateConfig`. */
function changedPart(spec: RawObject): RawObject {
  const { Placement } = objectAt(spec, "TaskTemplate");
  return present({ Placement, UpdateConfig: spec["UpdateConfig"] });
}

function withPart(spec: RawObject, { Placement, UpdateConfig }: RawObject): RawObject {
  const TaskTemplate = present({ ...objectAt(spec, "TaskTemplate"), Placement });
  return present({ ...spec, TaskTemplate, UpdateConfig });
}

function partAway(before: RawObject, { nodeIds, tasks }: Away): RawObject {
  const placement = objectAt(before, "Placement");
  const { Constraints: constraints } = placement;
  const own = Array.isArray(constraints) ? constraints : [];
  const added = nodeIds.map((id) => `node.id!=${id}`).filter((constraint) => !own.includes(constraint));
  const order = { Parallelism: tasks, FailureAction: "pause", MaxFailureRatio: 0, Order: "start-first" };
  return {
    Placement: { ...placement, Constraints: [...own, ...added] },
    UpdateConfig: tasks === 0 ? order : { ...order, Delay: pauseNs },
  };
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

function readNote(text: string): (Away & { readonly before: RawObject }) | undefined {
  try {
    const note: unknown = parseExactly(text);
    if (!isObject(note) || !isObject(note["before"]) || !Array.isArray(note["nodeIds"])) return undefined;
    return { nodeIds: note["nodeIds"].map(String), tasks: Number(note["tasks"]), before: note["before"] };
  } catch {
    return undefined; // someone else changed the label
  }
}

function objectAt(value: RawObject, key: string): RawObject {
  const inner = value[key];
  return isObject(inner) ? inner : {};
}

function isObject(value: unknown): value is RawObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function present(value: RawObject): RawObject {
  return Object.fromEntries(Object.entries(value).filter(([, inner]) => inner !== undefined));
}
