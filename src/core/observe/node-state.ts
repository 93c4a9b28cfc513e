import type { NodeState, Phase } from "../../state/events.ts";
import type { JournalState } from "../../state/journal/state.ts";
import type { MachineView } from "./observed.ts";

/** The state of a machine during a phase, and after it succeeded. */
const during: Partial<Record<Phase, NodeState>> = { create: "creating", leave: "draining" };
const after: Partial<Record<Phase, NodeState>> = {
  create: "booting",
  reach: "reachable",
  configure: "engine",
  join: "joined",
  leave: "left",
  remove: "removed",
};

/** The state that starts with the beginning or the end of a phase, if any. */
export function stateBy(phase: Phase, moment: "begun" | "done"): NodeState | undefined {
  return moment === "begun" ? during[phase] : after[phase];
}

/** The state of a machine, from the observation and the journal. */
export function stateOf({ name, machine, node }: MachineView, journal: JournalState): NodeState {
  if (!machine) return "intended";
  const isOpen = (operation: string): boolean =>
    journal.open.some((one) => one.operation === operation && one.on === name);
  switch (machine.state.kind) {
    case "creating":
    case "failed":
      return "creating";
    case "removing":
      return "left";
    case "stopped":
    case "running":
      if (!node && journal.left.has(name)) return "left";
      if (!node && journal.bootstrapped.has(name)) return "engine";
      if (!node) return journal.met.has(name) ? "reachable" : "booting";
      if (isOpen("leave")) return "draining";
      return node.status === "ready" ? "ready" : "joined";
  }
}
