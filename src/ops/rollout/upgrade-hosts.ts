import { answerDeadlineMs, bootDeadlineMs, type ClusterContext } from "../../core/context.ts";
import { findHostUpgrade, upgradePackages } from "../../core/hosts/packages/upgrade-packages.ts";
import { field, mustRunScript } from "../../core/hosts/steps/script.ts";
import { until } from "../../core/run/node-wait.ts";
import type { Machine } from "../../providers/provider.ts";
import type { UpgradeKind } from "./upgrade-kind.ts";

type Upgrading = Pick<ClusterContext, "deps" | "journal" | "sessions" | "spec">;

/** How long a machine may take to reboot: large servers test their memory first. */
const rebootMs = 15 * 60_000;

/** Upgrades of all packages but those on hold, such as the engine's, with a reboot where that is needed. */
export function hostUpgrades(context: Upgrading): UpgradeKind {
  const { journal, sessions, spec } = context;
  return {
    phase: "host",
    find: async (machine, signal) => {
      // An interrupted command may have told it to reboot a moment ago.
      const connection = await sessions.connect(machine, bootDeadlineMs, signal);
      const upgrade = await findHostUpgrade({ connection, engineSpec: spec.engine }, signal);
      return upgrade.packages.length > 0 || upgrade.needsReboot ? upgrade : undefined;
    },
    apply: async ({ machine }, signal) => {
      const connection = await sessions.connect(machine, answerDeadlineMs, signal);
      const upgrade = () => upgradePackages({ connection, engineSpec: spec.engine }, signal);
      if (!(await journal.around("bootstrap", machine.name, upgrade))) return "packages upgraded";
      await journal.around("power", machine.name, () => reboot(context, machine, signal));
      return "packages upgraded, rebooted";
    },
  };
}

/** Reboots a machine from inside, which every provider allows, and waits until it answers again. */
async function reboot(context: Upgrading, machine: Machine, signal: AbortSignal): Promise<void> {
  const { sessions } = context;
  const connection = await sessions.connect(machine, answerDeadlineMs, signal);
  const before = field(await mustRunScript(connection, rebootScript, signal), "boot");
  await sessions.drop(machine);
  const isBack = async (inner: AbortSignal): Promise<boolean> => {
    await using fresh = await sessions.fresh(machine, answerDeadlineMs, inner);
    return field(await mustRunScript(fresh, bootScript, inner), "boot") !== before;
  };
  const hint = `See why with: belt console ${machine.name}`;
  await until(context, `${machine.name} did not come back from its reboot`, signal, isBack, { ms: rebootMs, hint });
}

const bootScript = { title: "read the boot ID", text: 'say boot "$(cat /proc/sys/kernel/random/boot_id)"' };

/** A moment later, so that this script can end first. */
const rebootScript = { title: "reboot", text: `${bootScript.text}\nsystemd-run -q --on-active=1 systemctl reboot` };
