import type { Authority } from "../../pki/authority.ts";
import type { Machine } from "../../providers/provider.ts";
import { mapBounded } from "../../util/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import { readTextIfThere } from "../../util/files.ts";
import { settingsLabel } from "../decide/owned-labels.ts";
import { authorityFile } from "../record/keys.ts";
import { answerDeadlineMs, type ClusterContext } from "../world/context.ts";
import type { MachineView, Observed, SettingsPart } from "../world/observed.ts";
import { awaitingFacts } from "./bootstrap-context.ts";
import { readingAhead } from "./read-ahead.ts";
import { certificates } from "./steps/certificates.ts";
import { configureEngine } from "./steps/configure-engine.ts";
import { readHost } from "./steps/inspect-host.ts";

/** How many machines are inspected at a time. */
const sideBySide = 64;

type Inspecting = Pick<ClusterContext, "deps" | "folder" | "journal" | "keys" | "sessions" | "spec">;

/**
 * The machines whose running engine `up` would restart, by name, according to the machines themselves. Without `all`, only those are
 * inspected of which no label tells, and those whose restart was refused. A machine that does not answer is left out: its engine is
 * not restarted then.
 */
export async function engineDrift(
  context: Inspecting,
  { machines }: Observed,
  all: boolean,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, SettingsPart>> {
  const { spec, journal, folder } = context;
  const roles = new Map(spec.machines.map(({ name, role }) => [name, role]));
  const kept = machines.flatMap((view) => {
    const { name, machine, node } = view;
    const role = roles.get(name) ?? "bare";
    const hasEngine = role === "none" ? journal.state.met.has(name) : role !== "bare" && node !== undefined;
    return hasEngine && machine?.state.kind === "running" && machine.given?.taken !== false ? [{ view, machine }] : [];
  });
  if (kept.length === 0) return new Map();
  if ((await readTextIfThere(authorityFile(folder))) === undefined)
    return new Map(spec.engine.api === "off" ? [] : kept.map(({ machine }) => [machine.name, "certificates"]));
  const due = kept.filter(({ view }) => all || isUnknown(context, view));
  if (due.length === 0) return new Map();
  const { authority } = await context.keys();
  const results = await mapBounded(due, sideBySide, ({ machine }) => driftOn(context, machine, authority, signal));
  signal.throwIfAborted();
  const found = results.flatMap((result) => {
    if (result.status === "fulfilled") return result.value;
    if (isBeltError(result.reason)) return []; // `up` reports it at its step
    throw result.reason;
  });
  return new Map(found);
}

function isUnknown({ journal }: Inspecting, { name, node }: MachineView): boolean {
  if (journal.state.failures.get(name)?.code === "guard.changed") return true;
  return node?.status !== "down" && node?.labels[settingsLabel] === undefined;
}

async function driftOn(
  { deps, sessions, spec }: Inspecting,
  machine: Machine,
  authority: Authority,
  signal: AbortSignal,
): Promise<readonly (readonly [string, SettingsPart])[]> {
  const steps = [
    [certificates, "certificates"],
    [configureEngine, "engine"],
  ] as const;
  const reads = steps.flatMap(([step]) => step.reads ?? []);
  const { connection } = readingAhead(await sessions.connect(machine, answerDeadlineMs, signal), reads);
  const host = awaitingFacts({ machine, connection, engineSpec: spec.engine, authority, clock: deps.clock });
  await readHost.look(host, signal);
  if (!host.facts.engineActive) return [];
  for (const [step, part] of steps) if ((await step.look(host, signal)).restarts) return [[machine.name, part]];
  return [];
}
