import { agreementTo } from "../../../api/approvals.ts";
import type { Cluster } from "../../../api/types.ts";
import type { EditedFile } from "../../../core/run/file-edit.ts";
import { agreed, allowBadEngine, allowDataLoss, allowRemove, dryRun } from "../../arguments/options.ts";
import { parseSettings } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { destroyedBy, listDeletedData } from "../../deleted-data.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { printText, say } from "../../output.ts";
import { type Performed, perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { showFileChange } from "../../render/file-change.ts";
import { planText } from "../../render/plan.ts";
import { approveRemovals, refuseBlocked } from "./approve.ts";

/** Changes settings in the cluster's file and applies them. */
export const clusterUpdate: CliCommand = {
  usage: "<key=value...>",
  details:
    "Keys are paths in the file, such as engine.version; a provider option, such as region, goes into the provider's block. Comments are kept, and the change is shown. If the cluster has machines, the changes to them are shown too, and applied after you confirm.",
  options: [
    dryRun,
    {
      flags: "--no-apply",
      summary: "Only write the file; the next belt up changes the machines",
      excludes: ["--allow-remove", "--allow-data-loss"],
      onlyWarns: true,
    },
    allowRemove,
    allowDataLoss,
    allowBadEngine,
  ],
  examples: [
    ["belt cluster update region=sgp1", "For machines created from now on"],
    ["belt cluster update engine.version=29.10 --yes", "Any key of the file; its machines are changed too"],
  ],
  json: "lines",
  run: async (call, context) => {
    const settings = parseSettings(call.args, "belt cluster update");
    return await perform(context, async (cluster) => {
      const file = await cluster.file.edit({ kind: "set", settings });
      const { path, before, after } = file.change;
      if (before === after) {
        say(context, `Nothing changed: ${path} already has these values.`);
        return exitCodes.done;
      }
      showFileChange(context, file.change);
      return await act(context, call, cluster, file);
    });
  },
};

async function act(context: CliContext, call: Call, cluster: Cluster, file: EditedFile): Promise<Performed | number> {
  const { machines } = await cluster.observe({ swarm: false }, context.signal);
  if (call.flag("--no-apply") || machines.every(({ machine }) => machine === undefined)) {
    wouldDo(context, `write ${file.change.path}`);
    await cluster.file.write(file, context.signal);
    return exitCodes.done;
  }
  const overrides = {
    ...agreed(call),
    allowBadEngine: call.flag("--allow-bad-engine"),
    allowRemove: call.flag("--allow-remove"),
  };
  const plan = await cluster.plan({ file, inspect: true, overrides }, context.signal);
  const text = planText({ ...plan, blockers: [] }, context.io.columns);
  if (context.globals.json) say(context, text.trimEnd());
  else printText(context, text);
  refuseBlocked(plan);
  await listDeletedData(context, overrides, cluster, destroyedBy(plan));
  if (!(await approveRemovals(context, plan))) return exitCodes.declined;
  wouldDo(context, `write ${file.change.path} and apply the change`);
  const question = { text: "Save the file and apply the change?", what: "applying the new file" };
  if (!(await confirm(context, question))) return exitCodes.declined;
  return {
    outcome: await cluster.up({ ...overrides, agreed: agreementTo(plan), file }, context.signal),
    done: `Cluster ${cluster.name} matches its file`,
    unchanged: `The machines of ${cluster.name} already match the file`,
    detailed: true,
    next: "belt status",
  };
}
