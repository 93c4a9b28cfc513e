import type { Cluster } from "../../../api/types.ts";
import { BeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { parseNewArgument } from "../../../util/ranges/ranges.ts";
import { dryRun, noFile, trace } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import { quotedNames } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { workOnNamed } from "../../named-work.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { meetRequirements } from "../../prompts/requirements.ts";
import { fileChangeLines } from "../../render/file-change.ts";
import { approveRestarts } from "../cluster/approve.ts";

/** More machines than this in one command need confirmation. */
const manyMachines = 100;

/** Creates machines by name and size, not yet in a swarm. */
export const create: CliCommand = {
  usage: "<size> <range...>",
  details:
    "The provider and all other settings come from the cluster in use. The machines are added to its file, in a group that is not part of the swarm. On local, sizes are limits: 512mb, 2gb, 2cpu-4gb. More than 100 machines need confirmation or --yes.",
  options: [
    dryRun,
    { flags: "--bare", summary: "Machines only: no engine, no certificates" },
    { flags: "--no-wait", summary: "With --bare: do not wait for SSH on them", needs: "--bare" },
    noFile,
    trace,
  ],
  examples: [
    ["belt create 8192MB 'mg[0:2]'", "Three machines: mg0, mg1 and mg2"],
    ["belt create 512mb 'node[1:10]' --bare", "Ten machines without an engine"],
  ],
  json: "lines",
  run: async (call, context) => {
    const [size, ...ranges] = call.args;
    const names = [...new Set(ranges.flatMap(parseNewArgument))];
    if (size === undefined || looksLikeRange(size)) throw noSize(size ?? "", call.args);
    const options = { size, bare: call.flag("--bare"), noWait: call.flag("--no-wait") };

    return await perform(context, async (cluster, intro) => {
      const file = call.flag("--no-file") ? undefined : await cluster.file.edit({ kind: "add", names, ...options });
      const machines = `${count(names.length, "machine")} of ${size} (${quotedNames(names)})`;
      intro.add(`Cluster ${cluster.name} on ${cluster.spec.provider}: ${machines}`);
      intro.printIfAsking();
      wouldDo(context, `create ${machines}, except those that exist`);
      if (!(await agreedTo(context, cluster, names))) return exitCodes.declined;
      if (file) intro.add(...fileChangeLines(file.change));
      const outcome = await cluster.machines.create(names, { ...options, file }, context.signal);
      const done = `Created ${count(names.length, "machine")}`;
      const unchanged = "Nothing changed: the machines already exist";
      return { outcome, done, unchanged, detailed: true, next: "belt ls" };
    });
  },
};

async function agreedTo(context: CliContext, cluster: Cluster, names: readonly string[]): Promise<boolean> {
  const machines = count(names.length, "machine");
  const question = { text: `Create ${machines}?`, what: `creating ${machines}` };
  if (names.length > manyMachines && !(await confirm(context, question))) return false;
  return await meetRequirements(context, cluster);
}

/** `belt create 'node[1:3]' 512mb` is an easy mistake, and would create machines of a strange size. */
function looksLikeRange(size: string): boolean {
  return size.includes("[") || size.includes("..") || size.includes("{");
}

function noSize(size: string, args: readonly string[]): BeltError {
  const swapped = [...args.slice(1), ...args.slice(0, 1)];
  return new BeltError("usage.invalid", `"${size}" is a range of names, but create takes the size first`, {
    hint: quoteCommand(["belt", "create", ...swapped]),
  });
}

/** Installs the engine and certificates on existing machines. */
export const bootstrap: CliCommand = {
  usage: "<range...>",
  details:
    "Each step checks before it acts: a machine that already has everything is not changed. Changes that restart the engines of swarm nodes are shown and need confirmation.",
  options: [dryRun, trace],
  examples: [["belt bootstrap 'node[1:4]'", "Engine and certificates on four machines"]],
  json: "lines",
  completes: "machines",
  forAll: "`belt up` bootstraps all of them",
  run: async (call, context) =>
    await workOnNamed(context, {
      ranges: call.args,
      doing: "Bootstrapping",
      would: "install or repair Docker Engine and certificates on",
      agree: async (cluster, names, intro) => {
        intro.print();
        const plan = await cluster.plan({ patient: true }, context.signal);
        // For a machine outside the swarm, naming it is the consent: scripts rely on that.
        const changes = plan.changes.filter(({ machine, role }) => role !== undefined && names.includes(machine));
        return await approveRestarts(context, cluster, { ...plan, changes });
      },
      run: async (cluster, names) => ({
        outcome: await cluster.machines.bootstrap(names, { acceptPause: true }, context.signal),
        done: `Bootstrapped ${count(names.length, "machine")}`,
        unchanged: "Nothing changed: engine and certificates are up to date",
        detailed: true,
        next: "belt status",
      }),
    }),
};
