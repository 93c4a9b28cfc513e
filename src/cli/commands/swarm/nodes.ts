import type { Cluster } from "../../../api/types.ts";
import type { JudgedChange } from "../../../core/plan/guards.ts";
import type { NodeChange } from "../../../core/plan/planned.ts";
import type { Outcome } from "../../../state/result.ts";
import type { Move } from "../../../swarm/tasks/moves.ts";
import { BeltError } from "../../../util/errors.ts";
import { parseRanges, subject } from "../../../util/ranges/ranges.ts";
import { agreed, allowBadEngine, allowDataLoss, dryRun, refuseLeavingData } from "../../arguments/options.ts";
import { alreadyText, count } from "../../arguments/units.ts";
import { exactlyOne, firstArgument, quotedNames } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import { emptying, planForNodes, workOnNamed } from "../../named-work.ts";
import type { Performed } from "../../perform.ts";

/** Creates a swarm with one machine as its first manager. */
export const swarmInit: CliCommand = {
  usage: "<name>",
  options: [dryRun],
  examples: [["belt swarm init mg0", "A new swarm, led by mg0"]],
  json: "lines",
  completes: "machines",
  run: async (call, context) =>
    await workOnNamed(context, {
      ranges: call.args,
      doing: "Creating a swarm on",
      would: "create a swarm on",
      run: async (cluster, names) => {
        const name = exactlyOne(names, "belt swarm init");
        const outcome = await cluster.nodes.init(name, context.signal);
        const unchanged = `Nothing changed: ${name} already leads its swarm`;
        return { outcome, done: `${name} leads a new swarm`, unchanged, next: `belt swarm join ${name} RANGE` };
      },
    }),
};

/** Joins machines to the swarm that another machine leads. */
export const swarmJoin: CliCommand = {
  usage: "<leader> <range...>",
  details: "Workers join all at once, managers one at a time. The join token is sent only through the Engine API.",
  options: [dryRun, { flags: "--manager", summary: "Join them as managers" }, allowBadEngine],
  examples: [
    ["belt swarm join node1 'node[2:4]'", "Three workers into the swarm that node1 leads"],
    ["belt swarm join mg0 'mg[1:2]' --manager", "Two more managers"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) => {
    const leader = exactlyOne(parseRanges([firstArgument(call)]), "the leader of belt swarm join");
    const joining = parseRanges(call.args.slice(1)).filter((name) => name !== leader);
    if (joining.length === 0) {
      throw new BeltError("usage.invalid", `${leader} cannot join itself`, { hint: `belt swarm join ${leader} RANGE` });
    }
    const role = call.flag("--manager") ? "manager" : "worker";
    const options = { leader, role, allowBadEngine: call.flag("--allow-bad-engine") } as const;
    return await workOnNamed(context, {
      ranges: joining,
      doing: `Joining to the swarm of ${leader}:`,
      would: `join to the swarm of ${leader}, as ${role}s,`,
      run: async (cluster, names) => ({
        outcome: await cluster.nodes.join(names, options, context.signal),
        done: `Joined ${count(names.length, role)} to the swarm of ${leader}`,
        unchanged: `Nothing changed: ${alreadyText(names, `in the swarm of ${leader}`)}`,
        next: "belt swarm status",
      }),
    });
  },
};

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
  details:
    "New tasks start elsewhere before the old ones stop, unless the cluster file says drain.how: at-once. If no other node could run tasks, belt asks first. The nodes stay drained until belt swarm activate.",
  seeAlso: [
    ["belt evacuate", "To drain many nodes together, always with the new tasks first, and with --timeout or --force"],
  ],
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
  details: "Tasks move away first. If no other node could run them, belt asks before it starts.",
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
    "After the machines, key=value sets a label, and key- removes it. Labels that start with belt. are reserved. belt up keeps these labels, but they are not written to the cluster file: for a whole group, set labels there. belt inspect shows a node's labels.",
  options: [dryRun, allowDataLoss],
  examples: [
    ["belt swarm label 'node[1:2]' disk=ssd", "Two nodes"],
    ["belt swarm label node1 disk-", "Remove it again"],
  ],
  json: "lines",
  rest: "after-dashes",
  completes: "machines",
  run: async (call, context) => {
    // No machine's name contains an equals sign or ends with a hyphen, so the order does not matter.
    const isLabel = (arg: string): boolean => arg.includes("=") || arg.endsWith("-");
    const change = labelChange([...call.args.filter(isLabel), ...(call.rest ?? [])]);
    return await workOnNamed(context, {
      ranges: call.args.filter((arg) => !isLabel(arg)),
      doing: "Labeling",
      would: "change the labels of",
      run: async (cluster, names) => {
        const already = `${subject(names, "already has", "already have")} these labels`;
        const outcome = await cluster.nodes.change(
          names,
          { change, allowDataLoss: call.flag("--allow-data-loss") },
          context.signal,
        );
        return { ...summary(outcome, "Labeled", names, already), next: `belt inspect ${quotedNames(names)}` };
      },
    });
  },
};

interface NodeTexts extends Pick<CliCommand, "details" | "seeAlso"> {
  readonly kind: Exclude<NodeChange["kind"], "label">;
  readonly doing: string;
  readonly done: string;
  /** The state that it leads to, for one node and, if it differs, for several. */
  readonly already: readonly [one: string, several?: string];
  readonly guard?: JudgedChange;
  /** Whether tasks move. */
  readonly moves?: boolean;
}

function nodeCommand({ kind, doing, done, already, guard, moves = false, ...help }: NodeTexts): CliCommand {
  return {
    ...help,
    usage: "<range...>",
    options: [dryRun, ...(kind === "activate" ? [] : [allowDataLoss]), ...(kind === "promote" ? [allowBadEngine] : [])],
    examples: [[`belt swarm ${kind} node2`, "One node"]],
    json: "lines",
    completes: "machines",
    run: async (call, context) =>
      await workOnNamed(context, {
        ranges: call.args,
        doing,
        would: kind === "leave" ? "remove from the swarm" : kind,
        movesTasks: moves,
        ...(kind === "drain" ? emptying(context, movesAsDrained) : {}),
        ...(guard === undefined ? {} : { guard }),
        run: async (cluster, names, accepted) => {
          // Nodes are emptied in turn, so a dry run would end before the data guard of the second.
          const plan =
            context.globals.dryRun && moves && names.length > 1 && (await planForNodes(cluster, names, context.signal));
          if (plan) await refuseLeavingData(call, plan);
          const engine = kind === "promote" && { allowBadEngine: call.flag("--allow-bad-engine") };
          const data = kind !== "activate" && { allowDataLoss: call.flag("--allow-data-loss") };
          const options = { ...(moves && agreed(call)), ...data, ...engine, ...accepted, change: { kind } };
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

function labelChange(args: readonly string[]): NodeChange {
  const set: Record<string, string> = {};
  const drop: string[] = [];
  for (const arg of args) {
    const [, key = "", value] = /^([A-Za-z0-9][A-Za-z0-9._/-]*?)(?:-$|=(.*)$)/.exec(arg) ?? [];
    if (key === "" || key.startsWith("belt."))
      throw new BeltError("usage.invalid", `"${arg}" is not a label to set or remove`, {
        hint: "Write key=value or key-",
      });
    if (value === undefined) drop.push(key);
    else set[key] = value;
  }
  if (args.length > 0) return { kind: "label", set, drop };
  throw new BeltError("usage.invalid", "no label given", { hint: "belt swarm label node1 disk=ssd" });
}
