import { subject } from "../../../util/ranges/ranges.ts";
import { dryRun } from "../../arguments/options.ts";
import { rotates } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { workOnNamed } from "../../named-work.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";

/** Unlocks managers that were restarted in a swarm with autolock. */
export const swarmUnlock: CliCommand = {
  usage: "[range...]",
  details:
    "In a swarm with autolock, a manager that was restarted waits for the unlock key. belt keeps that key with the cluster's other keys, and unlocks the managers that it restarts itself; this command is for restarts by others. Without names, all managers of the cluster file are unlocked.",
  options: [dryRun],
  examples: [
    ["belt swarm unlock", "All managers that wait for the key"],
    ["belt swarm unlock mg2", "One of them"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) =>
    await workOnNamed(context, {
      ranges: call.args,
      unnamed: ({ spec }) => spec.machines.filter(({ role }) => role === "manager").map(({ name }) => name),
      doing: "Unlocking",
      would: "unlock, where it is locked,",
      run: async (cluster, names) => ({
        outcome: await cluster.nodes.unlock(names, context.signal),
        done: `Unlocked the managers that waited for the key; ${subject(names, "is", "are")} unlocked now`,
        unchanged: `Nothing changed: ${subject(names, "was", "were")} not locked`,
        next: "belt swarm status",
      }),
    }),
};

/** Prints the swarm's unlock key, or replaces it. */
export const swarmUnlockKey: CliCommand = {
  usage: "[rotate]",
  details:
    "It also stores the key in this folder, which lacks one that was made elsewhere. Keep another copy with the passphrase of your backups.",
  options: [dryRun],
  examples: [
    ["belt swarm unlock-key", "The key, from a running manager"],
    ["belt swarm unlock-key rotate", "Replace it"],
  ],
  json: "none",
  changes: ({ args }) => args[0] === "rotate",
  run: async (call, context) => {
    const rotate = rotates(call, "belt swarm unlock-key");
    await using cluster = await openCluster(context, rotate ? notesTo(context) : undefined);
    wouldDo(context, `${rotate ? "replace" : "print"} the unlock key of ${cluster.name}`);
    const key = await cluster.nodes.unlockKey({ rotate }, context.signal);
    if (!key) throw (await import("../../../ops/rotate/swarm-keys.ts")).noAutolock(cluster.name);
    endIfDryRun(context);
    if (rotate) say(context, "The unlock key was replaced. See the new one: belt swarm unlock-key");
    else printText(context, `${key.reveal()}\n`);
  },
};
