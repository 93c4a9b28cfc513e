import type { Cluster } from "../../../api/types.ts";
import type { JudgedChange } from "../../../core/plan/guards.ts";
import type { NodeChange } from "../../../core/plan/planned.ts";
import type { Outcome } from "../../../state/result.ts";
import type { Move } from "../../../swarm/tasks/moves.ts";
import { BeltError } from "../../../util/errors.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { agreed, allowBadEngine, moveLocalVolumes } from "../../arguments/overrides.ts";
import { alreadyText, count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { workOnNamed } from "../../named-work.ts";
import type { Performed } from "../../perform.ts";
import { emptying } from "./emptying.ts";

/** Promotes workers to managers. */
export const swarmPromote = nodeCommand({
  kind: "promote",
  doing: "Promoting",
  done: "Promoted",
  guard: "promote",
  already: ["a manager", "managers"],
});

/** Demotes managers to workers. */
export const swarmDemote = nodeCommand({
  kind: "demote",
  doing: "Demoting",
  done: "Demoted",
  guard: "demote",
  already: ["a worker", "workers"],
});

/** Moves all tasks away from nodes and keeps new ones off. */
export const swarmDrain = nodeCommand({
  details: "Asks first if no other node takes tasks.",
  kind: "drain",
  doing: "Draining",
  done: "Drained",
  moves: true,
  already: ["drained"],
});

/** Lets nodes run tasks again. */
export const swarmActivate = nodeCommand({
  kind: "activate",
  doing: "Activating",
  done: "Activated",
  already: ["active"],
});

/** Removes nodes from the swarm; the machines stay. */
export const swarmLeave = nodeCommand({
  details: "Asks first if no other node takes tasks.",
  kind: "leave",
  doing: "Removing from the swarm:",
  done: "Removed from the swarm:",
  guard: "leave",
  moves: true,
  already: ["out of the swarm"],
});

/** Sets and removes node labels. */
export const swarmLabel: CliCommand = {
  usage: "<range...>",
  details:
    "After the machines, key=value sets a label, and key- removes it. Labels that start with belt. are reserved.",
  options: [],
  examples: [
    ["belt swarm label 'node[1:2]' disk=ssd", "Two nodes"],
    ["belt swarm label node1 disk-", "Remove it again"],
  ],
  json: "lines",
  rest: "after-dashes",
  completes: "machines",
  run: async (call, context) => {
    // No machine's name contains an equals sign or ends with a hyphen, so the order does not matter.
    const isLabel = (word: string): boolean => word.includes("=") || word.endsWith("-");
    const change = labelChange([...call.words.filter(isLabel), ...(call.rest ?? [])]);
    return await workOnNamed(context, {
      ranges: call.words.filter((word) => !isLabel(word)),
      doing: "Labeling",
      run: async (cluster, names) => {
        const already = `${compressNames(names)} already ${names.length === 1 ? "has" : "have"} these labels`;
        return summary(await cluster.nodes.change(names, { change }, context.signal), "Labeled", names, already);
      },
    });
  },
};

interface NodeTexts {
  readonly kind: Exclude<NodeChange["kind"], "label">;
  readonly details?: string;
  readonly doing: string;
  readonly done: string;
  /** The state that it leads to, for one node and, if it differs, for several. */
  readonly already: readonly [one: string, several?: string];
  readonly guard?: JudgedChange;
  /** Whether tasks move. */
  readonly moves?: boolean;
}

function nodeCommand({ kind, details, doing, done, already, guard, moves = false }: NodeTexts): CliCommand {
  return {
    ...(details === undefined ? {} : { details }),
    usage: "<range...>",
    options: [...(moves ? [moveLocalVolumes] : []), ...(kind === "promote" ? [allowBadEngine] : [])],
    examples: [[`belt swarm ${kind} node2`, "One node"]],
    json: "lines",
    completes: "machines",
    run: async (call, context) =>
      await workOnNamed(context, {
        ranges: call.words,
        doing,
        movesTasks: moves,
        ...(kind === "drain" ? emptying(context, movesAsDrained) : {}),
        ...(guard === undefined ? {} : { guard }),
        run: async (cluster, names, accepted) => {
          const engine = kind === "promote" && { allowBadEngine: call.flag("--allow-bad-engine") };
          const options = { ...(moves && agreed(call)), ...engine, ...accepted, change: { kind } };
          return summary(
            await cluster.nodes.change(names, options, context.signal),
            done,
            names,
            alreadyText(names, ...already),
          );
        },
      }),
  };
}

/** Only `drain.how: at-once` in the file stops all tasks before they start elsewhere. */
function movesAsDrained(moves: readonly Move[], { spec }: Cluster): readonly Move[] {
  if (spec.drain.how !== "at-once") return moves;
  return moves.map((move) => (move.how === "starts-first" ? { ...move, how: "stops-first" } : move));
}

function summary(outcome: Outcome, done: string, names: readonly string[], already: string): Performed {
  const unchanged = `Nothing changed: ${already}`;
  return { outcome, done: `${done} ${count(names.length, "node")}`, unchanged, next: "belt swarm status" };
}

function labelChange(words: readonly string[]): NodeChange {
  const set: Record<string, string> = {};
  const drop: string[] = [];
  for (const word of words) {
    const [, key = "", value] = /^([A-Za-z0-9][A-Za-z0-9._/-]*?)(?:-$|=(.*)$)/.exec(word) ?? [];
    if (key === "" || key.startsWith("belt."))
      throw new BeltError("usage.invalid", `"${word}" is not a label to set or remove`, {
        hint: "Write key=value or key-",
      });
    if (value === undefined) drop.push(key);
    else set[key] = value;
  }
  if (words.length > 0) return { kind: "label", set, drop };
  throw new BeltError("usage.invalid", "no label given", { hint: "belt swarm label node1 disk=ssd" });
}
