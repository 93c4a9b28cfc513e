import { answerDeadlineMs, type ClusterContext, emit, reach } from "../../core/context.ts";
import { recordEngine } from "../../core/hosts/cluster-engine.ts";
import { findUpgrade } from "../../core/hosts/packages/upgrade-engine.ts";
import { runSteps } from "../../core/hosts/run-steps.ts";
import { settingsDigests } from "../../core/hosts/settings-drift.ts";
import { upgradeSteps } from "../../core/hosts/steps/index.ts";
import type { EngineUpgrade } from "../../core/plan/engine-upgrade.ts";
import { matchesVersion } from "../../core/plan/engine-versions.ts";
import { faultOf, wayOut } from "../../core/plan/known-bad.ts";
import { settingsLabel } from "../../core/plan/owned-labels.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { hasLargeSnapshot } from "../membership/engine-guard.ts";
import { noteSettings } from "../membership/reach-again.ts";
import { keepBefore } from "./keep-before.ts";
import type { UpgradeKind } from "./upgrade-kind.ts";

/**
 * Upgrades of Docker Engine.
 *
 * @param to such as `29.1`. Absent: `engine.version` of the cluster file, else the newest sound one on each machine.
 * @throws BeltError `usage.invalid` for another version than the file's.
 */
export function engineUpgrades(context: ClusterContext, to: string | undefined): UpgradeKind {
  const { version } = context.spec.engine;
  if (to !== undefined && version !== undefined && !matchesVersion(to, version))
    throw new BeltError("usage.invalid", `the cluster file wants Docker Engine ${version}, not ${to}`, {
      hint: quoteCommand(["belt", "cluster", "update", `engine.version=${to}`]),
    });
  const found = new Map<Machine["id"], EngineUpgrade>();
  return {
    phase: "engine",
    find: async (machine, signal) => {
      const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
      const upgrade = await findUpgrade({ connection, engineSpec: context.spec.engine }, to ?? version, signal);
      found.set(machine.id, upgrade);
      return upgrade.isInstalled ? undefined : { from: upgrade.from, to: upgrade.to };
    },
    current: ({ id }) => found.get(id)?.from,
    apply: async (view, signal) => {
      const upgrade = found.get(view.machine.id);
      return upgrade ? await install(context, view, upgrade, signal) : "";
    },
  };
}

/** Installs an engine on a machine without tasks, and starts it with the settings of the cluster file. */
async function install(
  context: ClusterContext,
  view: PresentView,
  upgrade: EngineUpgrade,
  signal: AbortSignal,
): Promise<string> {
  const { machine, node } = view;
  const session = await reach(context, machine, signal);
  await keepBefore(context, view, signal);
  const host = { session, operation: "bootstrap", isNew: false, isNode: node !== undefined } as const;
  const engine = { ...context.spec.engine, install: "auto" } as const; // whoever asks for an upgrade wants the packages
  const { facts } = await runSteps(
    { ...context, spec: { ...context.spec, engine } },
    host,
    upgradeSteps(upgrade),
    signal,
  );
  await recordEngine(context.journal, upgrade.engine);
  const digest = await settingsDigests(context);
  if (digest && node?.labels[settingsLabel] !== undefined)
    await noteSettings(context, view, digest(machine, facts.engineVersion ?? "", facts.certificateRenewal), signal);
  return upgrade.isInstalled ? upgrade.to : `${upgrade.from} → ${upgrade.to}`;
}

/**
 * Gives a machine a sound engine before this state is restored there, if its own would damage the snapshot by sending it. The cluster
 * file is not asked: the manager cannot take its new address otherwise.
 *
 * @throws BeltError `engine.install`, `engine.unfit`
 */
export async function upgradeSender(
  context: ClusterContext,
  session: Session,
  archive: Buffer,
  signal: AbortSignal,
): Promise<void> {
  const { connection, engine, machine } = session;
  const { version } = await engine.info(signal);
  const fault = faultOf(version, "snapshots");
  if (!fault || !hasLargeSnapshot(archive)) return;
  const engineSpec = { ...context.spec.engine, install: "auto", version: undefined } as const;
  const upgrade = await findUpgrade({ connection, engineSpec }, undefined, signal);
  if (faultOf(upgrade.to, "snapshots"))
    throw new BeltError("engine.install", `${machine.name}: apt has no engine without this fault: ${fault.what}`);
  const message = `Docker Engine ${version} would damage the large snapshot when this manager takes its new address, so it gets ${upgrade.to}. For the other machines: ${wayOut(context.spec.engine, version, { ...fault, better: upgrade.to })}`;
  emit(context, { event: "note", machine: machine.name, message });
  const host = { session, operation: "bootstrap", isNew: false, isNode: true } as const;
  await runSteps({ ...context, spec: { ...context.spec, engine: engineSpec } }, host, upgradeSteps(upgrade), signal);
}
