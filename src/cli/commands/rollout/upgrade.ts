import type { Cluster } from "../../../api/types.ts";
import type { MachineView } from "../../../core/observe/observed.ts";
import { upgradeText } from "../../../core/plan/engine-upgrade.ts";
import { actionsOn } from "../../../core/run/approval.ts";
import type { Overrides } from "../../../core/run/overrides.ts";
import type { PlannedUpgrade, UpgradePlan, UpgradeTarget } from "../../../ops/rollout/upgrade.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { agreed, allowBadEngine, allowDataLoss, now } from "../../arguments/options.ts";
import { count, parseDuration } from "../../arguments/units.ts";
import { selectMachines } from "../../arguments/values.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { guardLines, stepTimeLines } from "../../render/forecast.ts";
import { table } from "../../render/table.ts";

/** The flag that waits for `rollout.window`. */
export const wait: OptionSpec = {
  flags: "--wait-for-window",
  alias: "--wait",
  summary: "Wait until rollout.window in the cluster file opens; add --yes, since belt asks only after the wait",
  excludes: ["--now"],
};

const toVersion = {
  flags: "--to-version <version>",
  alias: "--to",
  summary:
    "The version, such as 29.10 (default: engine.version of the cluster file, else the newest release without a known fault, up to the highest major version that belt knows)",
};
/** The options of everything that changes machines one after another. */
export const rollingOptions = [
  { flags: "--dry-run", summary: "Show the order, the upgrades and what happens to services, and stop" },
  {
    flags: "--hold <duration>",
    summary:
      "How long all services must run before the next machine (default: 30s, or rollout.hold in the cluster file)",
  },
  allowDataLoss,
  now,
  wait,
];

/** Upgrades Docker Engine on machines, one after another. */
export const upgradeEngine: CliCommand = {
  usage: "[range...]",
  details:
    "Upgrades the named machines, or all that run, one after another: workers first, alone or in batches as rollout in the cluster file says, then the managers, the leader last. A machine's tasks start elsewhere before its engine stops, and a manager is demoted while it is upgraded. The next machine follows once all services have run again for a while. A failure stops the upgrade; run the same command to continue.\n\ncontainerd and runc are upgraded too, even if the engine is up to date. If the distribution's package has a known fault, belt installs Docker's own packages instead.",
  options: [toVersion, ...rollingOptions, allowBadEngine],
  examples: [
    ["belt upgrade engine", "All engines, with containerd and runc"],
    ["belt upgrade engine 'node[1:3]' --to-version 29.10", "Three workers, to the newest 29.10"],
  ],
  json: "lines",
  completes: "machines",
  run: (call, context) =>
    upgrade(context, call, {
      what: "engine",
      to: call.text("--to-version"),
      allowBadEngine: call.flag("--allow-bad-engine"),
    }),
};

/** Upgrades the packages of machines, one after another. */
export const upgradeHosts: CliCommand = {
  usage: "[range...]",
  details:
    "Upgrades the packages of the named machines, or of all that run, with apt, and reboots the machines that need it. As in belt upgrade engine, machines go one after another, and their tasks move away first, unless belt finds that the upgrades restart nothing. Packages on hold, such as Docker Engine and Docker's containerd.io, are left to belt upgrade engine.",
  options: rollingOptions,
  examples: [
    ["belt upgrade hosts", "All hosts"],
    ["belt upgrade hosts 'node[1:3]' --hold 5m", "Three workers, with more time to watch each"],
  ],
  json: "lines",
  completes: "machines",
  run: (call, context) => upgrade(context, call, { what: "hosts" }),
};

type Target = Omit<UpgradeTarget, "names"> & Pick<Overrides, "allowBadEngine">;

/** What each kind changes, and the texts about it. */
const texts = {
  engine: { noun: "engine", ask: "Upgrade", asking: "upgrading", done: "Upgraded", unchanged: "Nothing to upgrade" },
  hosts: { noun: "host", ask: "Upgrade", asking: "upgrading", done: "Upgraded", unchanged: "Nothing to upgrade" },
  undo: { noun: "engine", ask: "Restore", asking: "restoring", done: "Restored", unchanged: "Nothing to undo" },
} as const;

/** Shows what would be done to the machines of a call, asks, and does it. */
export async function upgrade(context: CliContext, call: Call, target: Target): Promise<number> {
  const { noun, ask, asking, done, unchanged } = texts[target.what];
  const hold = call.text("--hold");
  const holdMs = hold === undefined ? undefined : parseDuration(hold, "--hold");
  const { dryRun, json } = context.globals;
  if (call.flag("--wait-for-window") && !dryRun) await untilWindow(context, call.args);
  return await perform(context, async (cluster) => {
    const { views, off } = await targetsFor(context, cluster, call.args);
    const names = views.map(({ name }) => name);
    const { upgrades, current, warnings = [] } = await shownPlan(context, cluster, { names, target });
    wouldDo(context, (ended) => {
      if (json) printJson(ended, { cluster: cluster.name, upgrades, current, warnings });
      else if (upgrades.length === 0) say(ended, `${unchanged}${currentText(current)}.`);
    });
    const what = count(upgrades.length, noun);
    const text = `${ask} ${what}${upgrades.length === 1 ? "" : " one after another"}?`;
    if (upgrades.length > 0 && !(await confirm(context, { text, what: `${asking} ${what}` })))
      return exitCodes.declined;
    const shown = views.filter((view) => upgrades.some((one) => one.name === view.name));
    const approval = {
      ...agreed(call),
      outsideWindow: call.flag("--now") || dryRun,
      actions: actionsOn("upgrade", shown),
    };
    const options = { ...approval, ...target, holdMs };
    const outcome = await cluster.machines.upgrade(names, options, context.signal);
    const summary = { done: `${done} ${what}`, unchanged: `${unchanged}${currentText(current)}` };
    const { keepsTasks } = await import("../../../ops/rollout/packages.ts");
    const next = upgrades.some(({ change }) => !keepsTasks(change)) ? "belt rebalance" : "belt status";
    return { outcome, ...summary, next: off.length > 0 ? laterFor(off, target) : next };
  });
}

/** Plans an upgrade, and prints the plan. @throws BeltError `guard.bad-engine` */
export async function shownPlan(
  context: CliContext,
  cluster: Cluster,
  { names, target }: { readonly names: readonly string[]; readonly target: Target },
): Promise<UpgradePlan> {
  const plan = await cluster.machines.planUpgrade(names, target, context.signal);
  const [{ refuseBadEngines }, { enginesIn }] = await Promise.all([
    import("../../../core/plan/known-bad.ts"),
    import("../../../ops/rollout/packages.ts"),
  ]);
  const steps = { kind: target.what, replaces: false, machines: plan.upgrades.length };
  const time = stepTimeLines(cluster.state, [steps]);
  const isFinal = target.what === "hosts" && plan.upgrades.length > 0;
  const warnings = (plan.warnings ?? []).map((warning) => `Warning: ${warning}`);
  const more = [
    ...warnings,
    ...time,
    ...(isFinal ? ["This cannot be undone: packages and kernels do not go back."] : []),
  ];
  for (const line of [...upgradeLines(plan.upgrades), ...guardLines(plan.guard), ...more]) say(context, line);
  refuseBadEngines(enginesIn(plan.upgrades.map(({ change }) => change)), target);
  return plan;
}

/** The machines to upgrade, and those of the cluster that are left out because they do not run. */
interface Targets {
  readonly views: readonly MachineView[];
  readonly off: readonly string[];
}

/** The named machines, or all that run with an engine. */
async function targetsFor(context: CliContext, cluster: Cluster, ranges: readonly string[]): Promise<Targets> {
  if (ranges.length > 0) return { views: await selectMachines(cluster, ranges, context.signal), off: [] };
  const bare = new Set(cluster.spec.machines.filter(({ role }) => role === "bare").map(({ name }) => name));
  const { machines } = await cluster.observe({ swarm: false }, context.signal);
  const all = machines.filter(({ name }) => !bare.has(name));
  const isOn = ({ machine }: MachineView): boolean => machine?.state.kind === "running";
  const off = all.filter((view) => !isOn(view)).map(({ name }) => name);
  if (off.length > 0) say(context, `Skipped, because they are not running: ${compressNames(off)}`);
  return { views: all.filter(isOn), off };
}

/** What upgrades machines that do not run now. */
function laterFor(off: readonly string[], { what, to }: Target): string {
  const upgrade = ["belt", "upgrade", what, compressNames(off), ...(to === undefined ? [] : ["--to-version", to])];
  return `belt up && ${quoteCommand(upgrade)}`;
}

/** Waits until the first of these machines may be upgraded, or the first of all. Nothing is locked or connected meanwhile. */
export async function untilWindow(context: CliContext, ranges: readonly string[]): Promise<void> {
  const { clock } = context.io;
  const closed = await closedFor(context, ranges);
  if (!closed) return;
  say(context, `Waiting for the maintenance window, ${closed.window}`);
  // In short steps: this host may sleep meanwhile.
  for (let left = closed.opensAtMs - clock.now(); left > 0; left = closed.opensAtMs - clock.now())
    await clock.sleep(Math.min(60_000, left), context.signal);
}

async function closedFor(context: CliContext, ranges: readonly string[]) {
  const { closedWindow } = await import("../../../ops/rollout/order.ts");
  await using cluster = await openCluster(context);
  const { spec } = cluster;
  const machines = ranges.length > 0 ? await selectMachines(cluster, ranges, context.signal) : spec.machines;
  const first = machines.find(({ role }) => role === "worker") ?? machines[0];
  return first && closedWindow(first.group, { spec, atMs: context.io.clock.now() }, {});
}

/** The machines in the order in which they are upgraded, then the services that lack tasks meanwhile. Empty if there are none. */
export function upgradeLines(upgrades: readonly PlannedUpgrade[]): readonly string[] {
  if (upgrades.length === 0) return [];
  const rows = upgrades.map(({ name, role = "none", change }) => [`  ${name}`, role, changeText(change)]);
  const short = upgrades.flatMap(({ name, moves }) =>
    moves
      .filter(({ how }) => how !== "starts-first")
      .map(
        ({ service, how, why }) =>
          `  ${service} ${how === "ends" ? `stops until ${name} is back` : `stops on ${name} before it starts elsewhere`}: ${why}`,
      ),
  );
  return [...table(["  MACHINE", "ROLE", "UPGRADE"], rows).trimEnd().split("\n"), ...short];
}

/** The engines that need no upgrade, after what is said of that: ": Docker Engine 28.5.2 runs on mg1,node1". */
export function currentText(current: UpgradePlan["current"]): string {
  const machines = Map.groupBy(Object.keys(current), (name) => current[name]);
  const parts = [...machines].map(([version, names]) => `Docker Engine ${version} runs on ${compressNames(names)}`);
  return parts.length === 0 ? "" : `: ${parts.join("; ")}`;
}

function changeText(change: PlannedUpgrade["change"]): string {
  if (!change) return "finish the interrupted upgrade";
  if ("to" in change) return upgradeText(change);
  if ("former" in change) return `back to ${change.former}`;
  const { packages, needsReboot, inPlace } = change;
  if (inPlace) return `${count(packages.length, "package")}, keeps its tasks`;
  const parts = [packages.length > 0 ? count(packages.length, "package") : "", needsReboot ? "reboot" : ""];
  return parts.filter((part) => part !== "").join(", ");
}
