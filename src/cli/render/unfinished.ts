import { type Interrupted, isEnding } from "../../core/run/interrupted.ts";
import type { Leftovers, Unfinished } from "../../ops/overview/unfinished.ts";
import type { UnfinishedRollout } from "../../state/journal/rollouts.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { forCluster } from "../for-cluster.ts";
import { briefNames } from "./many.ts";

/** What commands have not finished, each with the command that resumes it. `cluster` is the one that the user named. */
export function unfinishedLines(
  { interrupted, rollout, leftovers, work }: Unfinished,
  cluster: string | undefined,
): readonly string[] {
  const isSame = rollout?.command === interrupted?.command;
  // Resuming a rollout also ends what commands left on its machines.
  const isEnded =
    leftovers?.next === interrupted?.next ||
    (rollout && leftovers?.nodes.every((name) => rollout.machines.includes(name)));
  return [
    ...(interrupted ? [interruptedText(interrupted, cluster)] : []),
    ...(rollout && !isSame ? [rolloutText(rollout, cluster)] : []),
    ...(leftovers ? [leftoversText(leftovers, isEnded ? undefined : forCluster(leftovers.next, cluster))] : []),
    // A rotation is among the warnings too, and so is a swarm that does not answer.
    ...work.flatMap(({ kind, subject, next }) => {
      const how =
        next === undefined ? "Unless it is still running, run it again." : `To finish it: ${forCluster(next, cluster)}`;
      return kind === "volume" || kind === "deploy" ? visibleLine(`${subject} has not finished. ${how}`) : [];
    }),
  ];
}

function interruptedText({ command, user, host, next }: Interrupted, cluster: string | undefined): string {
  const how = next === undefined ? "Run the same command again" : `To resume it: ${forCluster(next, cluster)}`;
  const state = isEnding({ command }) ? "has not removed everything" : "was interrupted";
  return `\`${command}\` run by ${user} on ${host} ${state}. ${how}`;
}

function rolloutText(
  { command, user, host, state, machines, failed, next }: UnfinishedRollout,
  cluster: string | undefined,
): string {
  const how = {
    paused: "is paused",
    failed: `has failed on ${briefNames(failed)}`,
    interrupted: "is not finished",
    "under way": "is under way",
  };
  const resuming =
    state === "failed" ? "To see why, and how to undo it: belt rollout status. To try again" : "To resume it";
  const then = state === "under way" ? "To see its progress" : resuming;
  return `\`${command}\` run by ${user} on ${host} ${how[state]}; still to do: ${briefNames(machines)}. ${forCluster(`${then}: ${next}`, cluster)}`;
}

/** `repair` is the command that undoes them; `undefined` if the advice before does that, too. */
function leftoversText({ nodes, services }: Leftovers, repair: string | undefined): string {
  const parts = [
    ...(nodes.length > 0 ? [`left ${briefNames(nodes)} closed to new tasks`] : []),
    ...(services.length > 0 ? [`restricted where ${services.join(", ")} may run`] : []),
  ];
  const what = parts.join(" and ");
  return repair === undefined
    ? `It has ${what}; resuming reverts that.`
    : `An interrupted command ${what}. To revert that: ${repair}`;
}
