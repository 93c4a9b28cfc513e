import type { Authority } from "../../pki/authority.ts";
import type { Machine } from "../../providers/provider.ts";
import { authorityFile } from "../../state/keys/keys.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import { readTextIfThere } from "../../util/fs/files.ts";
import { answerDeadlineMs, type ClusterContext } from "../context.ts";
import type { MachineView, Observed, SettingsPart } from "../observe/observed.ts";
import { settingsLabel } from "../plan/owned-labels.ts";
import type { Finding } from "../plan/planned.ts";
import { awaitingFacts } from "./bootstrap-context.ts";
import { configureEngine } from "./engine/configure-engine.ts";
import { readHost } from "./inspect/inspect-host.ts";
import { problemOf } from "./look-ahead.ts";
import { readingAhead } from "./read-ahead.ts";
import { settingsDrift } from "./settings-drift.ts";
import { certificates } from "./steps/certificates.ts";

/** How many machines are inspected at a time. */
const sideBySide = 64;

type Inspecting = Parameters<typeof settingsDrift>[0] & Pick<ClusterContext, "journal" | "keys" | "sessions">;

/** What `up` would do with running engines. */
export interface EngineDrift {
  /** The machines whose engine it would restart, by name. */
  readonly restarts: ReadonlyMap<string, SettingsPart>;
  /** The machines whose settings it would refuse. */
  readonly problems: readonly Finding[];
}

/**
 * Asks the machines themselves. Without `all`, only those are inspected of which no label tells, those whose daemon.json is to change,
 * and those whose restart was refused. A machine that does not answer is left out: its engine is not restarted then.
 */
export async function engineDrift(
  context: Inspecting,
  observed: Observed,
  all: boolean,
  signal: AbortSignal,
): Promise<EngineDrift> {
  const { spec, journal, folder } = context;
  const roles = new Map(spec.machines.map(({ name, role }) => [name, role]));
  const kept = observed.machines.flatMap((view) => {
    const { name, machine, node } = view;
    const role = roles.get(name) ?? "bare";
    const hasEngine = role === "none" ? journal.state.met.has(name) : role !== "bare" && node !== undefined;
    return hasEngine && machine?.state.kind === "running" && machine.given?.taken !== false ? [{ view, machine }] : [];
  });
  const none: EngineDrift = { restarts: new Map(), problems: [] };
  if (kept.length === 0) return none;
  if ((await readTextIfThere(authorityFile(folder))) === undefined)
    return spec.engine.api === "off"
      ? none
      : { ...none, restarts: new Map(kept.map(({ machine }) => [machine.name, "certificates"])) };
  const known = all ? undefined : await settingsDrift(context, observed);
  const due = kept.filter(({ view }) => all || isUnknown(context, view) || known?.get(view.name)?.includes("daemon"));
  if (due.length === 0) return none;
  const { authority } = await context.keys();
  const results = await mapBounded(due, sideBySide, ({ machine }) => driftOn(context, machine, authority, signal));
  signal.throwIfAborted();
  const problems: Finding[] = [];
  const found = results.flatMap((result, index) => {
    if (result.status === "fulfilled") return result.value;
    if (isBeltError(result.reason, "engine.unfit"))
      problems.push(problemOf(due[index]?.view.name ?? "", result.reason));
    if (isBeltError(result.reason)) return []; // `up` reports it at its step
    throw result.reason;
  });
  return { restarts: new Map(found), problems };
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
  const parts: SettingsPart[] = [];
  for (const [step, part] of steps) if ((await step.look(host, signal)).restarts) parts.push(part);
  return parts.slice(0, 1).map((part) => [machine.name, part]);
}
