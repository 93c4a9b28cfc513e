import type { MachineView } from "../../../core/observe/observed.ts";
import { BeltError } from "../../../util/errors.ts";
import { selectMachines } from "../../arguments/select-machines.ts";
import type { CliCommand } from "../../command.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText } from "../../output.ts";

/** Prints addresses only, one per line, for scripts. */
export const ip: CliCommand = {
  usage: "<range...>",
  options: [{ flags: "--private", summary: "Print the private address" }],
  examples: [
    ["belt ip node2", "Its public address, or the private one if it has no other"],
    ["belt ip 'mg[0:2]' --private", "Three private addresses, one per line"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const views = await selectMachines(cluster, call.words, context.signal);
    const isPrivate = call.flag("--private");
    printText(context, views.map((view) => `${addressOf(view, isPrivate)}\n`).join(""));
  },
};

function addressOf(view: MachineView, isPrivate: boolean): string {
  const { machine } = view;
  const address = isPrivate ? machine?.privateAddress : (machine?.publicAddress ?? machine?.privateAddress);
  if (address !== undefined) return address;
  throw new BeltError("machine.missing", `${view.name} has no ${isPrivate ? "private " : ""}address`, {
    hint: `belt inspect ${view.name}`,
  });
}
