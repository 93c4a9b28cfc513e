import type { Overrides } from "../../core/run/overrides.ts";
import type { DataForecast } from "../../ops/drain/data-guard.ts";
import type { Call } from "../command.ts";

/** The flag of every command that changes something. */
export const dryRun = {
  flags: "--dry-run",
  summary: "Show what would change, and change nothing",
};

/** The flag that allows the loss of local data. */
export const allowDataLoss = {
  flags: "--allow-data-loss",
  alias: "--move-local-volumes",
  summary: "Continue even if data in volumes or bind mounts is destroyed or left behind",
};

/** The flag that takes volumes along. */
export const copyVolumes = {
  flags: "--copy-volumes",
  summary: "First move the volumes of machines that go to other nodes, with their services",
};

/** The option for {@link copyVolumes}. */
export function copying(call: Call): Pick<Overrides, "copyVolumes"> {
  return call.flag("--copy-volumes") ? { copyVolumes: true } : {};
}

/** The flag that allows engines that are known to break swarms. */
export const allowBadEngine = {
  flags: "--allow-bad-engine",
  summary: "Install an engine, or add a manager, despite a known fault of Docker Engine",
};

/** The flag that ignores `rollout.window`. */
export const now = {
  flags: "--now",
  summary: "Upgrade and restart now, even outside rollout.window of the cluster file",
};

/** The flag that leaves the cluster file as it is. */
export const noFile = {
  flags: "--no-file",
  summary: "Do not change the cluster file; the next plan shows the difference",
};

/** The flag that allows removing machines that are not in the file. */
export const allowRemove = {
  flags: "--allow-remove",
  summary: "Remove machines and a balancer that are not in the file, and replace those that were created differently",
};

/** The flag that allows a second cluster of the same name. */
export const allowSameName = {
  flags: "--allow-same-name",
  summary: "Create a new cluster even if the provider has another one of the same name",
};

/** The flag that continues when the drain timeout is over. */
export const force = {
  flags: "--force",
  summary: "Continue even if tasks have not left the nodes after the drain timeout",
};

/** What the user has agreed to when work starts: the guard's question was answered before. */
export const guardAnswered: Overrides = {
  acceptNoSpare: true,
  acceptPause: true,
  allowDataLoss: false,
  force: false,
};

/** The same with the user's choice on volumes, for commands that have {@link allowDataLoss}. */
export function agreed(call: Call): Overrides {
  return { ...guardAnswered, allowDataLoss: call.flag("--allow-data-loss") };
}

/** The same, for commands that have {@link force} too. */
export function agreedByForce(call: Call): Overrides {
  return { ...agreed(call), force: call.flag("--force") };
}

/** Refuses if tasks would leave this local data, unless the user allowed it. @throws BeltError `guard.data` */
export async function refuseLeavingData(call: Call, { bound, dataRefusals }: DataForecast): Promise<void> {
  if (call.flag("--allow-data-loss")) return;
  const { refuseDataLoss } = await import("../../ops/drain/data-guard.ts");
  refuseDataLoss(dataRefusals ?? bound.map((message) => ({ kind: "left", message })));
}

/** The option for a trace of everything that a command does. */
export const trace = {
  flags: "--trace <file>",
  summary: "Write a timing trace for chrome://tracing or ui.perfetto.dev",
};

/** The option with values for the cluster file. */
export const setValue = {
  flags: "--set <key=value>",
  summary: "Set a variable or a key of the file (repeatable)",
  repeatable: true,
};
