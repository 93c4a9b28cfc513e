import type { MapMachine, MapService, MapTask } from "../src/ops/overview/types.ts";

/** What a state means for the reader. It sets the color; a word always says the same. */
export type Tone = "good" | "busy" | "bad" | "quiet";

export interface Standing {
  readonly word: string;
  readonly tone: Tone;
}

/** The one thing to know about a machine. */
export function standingOf({ state, role, node, own }: MapMachine): Standing {
  if (state === "creating" || state === "removing") return { word: state, tone: "busy" };
  if (state === "stopped") return { word: "off", tone: "bad" };
  if (state === "missing" || state === "failed") return { word: state, tone: "bad" };
  if (own) return own.hasAnswered ? { word: "answers", tone: "busy" } : { word: "no answer", tone: "bad" };
  if (!node) return role ? { word: "not listed", tone: "busy" } : { word: "running", tone: "quiet" };
  if (node.status !== "ready") return { word: node.status, tone: node.status === "unknown" ? "busy" : "bad" };
  if (node.isUnreachable) return { word: "unreachable", tone: "bad" };
  if (node.availability === "active") return { word: "ready", tone: "good" };
  return { word: node.availability === "drain" ? "drained" : "paused", tone: "busy" };
}

export function roleOf({ role, node }: MapMachine): string {
  return node?.isLeader ? "leader" : (role ?? "outside the swarm");
}

export function taskTone({ state, reason }: MapTask): Tone {
  if (state === "running") return "good";
  if (["failed", "rejected", "lost", "orphaned"].includes(state)) return "bad";
  if (["complete", "shutdown", "remove"].includes(state)) return reason ? "bad" : "quiet";
  return "busy";
}

export function serviceStanding({ state, mode }: MapService): Standing {
  if (state === undefined) return { word: "seen on machines", tone: "quiet" };
  if (state === "good") return { word: mode === "job" ? "job" : "ok", tone: "good" };
  if (state === "updating") return { word: "updating", tone: "busy" };
  return { word: state === "paused" ? "update paused" : "lacks tasks", tone: "bad" };
}

export function replicasText({ ready, desired }: MapService): string {
  return `${ready}/${desired ?? "?"}`;
}

/** The stack of a service, as far as its name tells, and the rest of that name. */
export function splitName(service: string): readonly [stack: string, own: string] {
  const at = service.indexOf("_") + 1;
  return [service.slice(0, at), service.slice(at)];
}

/** An image without its registry and path. */
export function shortImage(image: string): string {
  return image.slice(image.lastIndexOf("/") + 1);
}

export function counted(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}

export function durationText(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 90) return `${seconds} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  return seconds < 48 * 3600 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
}

/** Far apart, and without the red of failures. */
const hues = [255, 165, 305, 75, 205, 345, 130, 280, 50, 230, 185, 105];

/** Gives each name a color, as a style. It keeps that while the page is open, whichever others come and go. */
function palette(): (name: string) => { readonly "--hue": string } {
  const given = new Map<string, number>();
  return (name) => {
    const index = given.get(name) ?? given.size;
    given.set(name, index);
    return { "--hue": String((hues[index % hues.length] ?? 0) + ((Math.floor(index / hues.length) * 7) % 21)) };
  };
}

export const colorOf = palette();
export const colorOfSlot = palette();
