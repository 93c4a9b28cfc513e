import type { Fields, Script } from "../steps/script.ts";
import { type AptHost, aptDeadlineMs, aptFunctions, installFailed, runApt } from "./apt.ts";
import { needsRebootIn, rebootLines } from "./reboot.ts";
import { restartFunctions } from "./restarts.ts";
import { runtimeIn, runtimeLines } from "./runtime.ts";

/** What a host lacks to be up to date. */
export interface HostUpgrade {
  /** The packages that apt would install or finish installing. Held ones stay as they are. */
  readonly packages: readonly string[];
  /** Whether it needs a reboot for packages that were upgraded earlier. */
  readonly needsReboot: boolean;
  /** The packages as `name=version`, if they are known to need no restart: the node then keeps its tasks. Absent if it is drained. */
  readonly inPlace?: readonly string[];
}

/**
 * Asks apt on a machine, with fresh lists, what it would upgrade. Nothing is installed. `heldBack` names the outdated
 * packages of containerd and runc that it would leave as they are.
 *
 * @throws BeltError `engine.install` if apt fails, or is missing.
 */
export async function findHostUpgrade(
  host: AptHost,
  signal: AbortSignal,
): Promise<HostUpgrade & { readonly heldBack: readonly string[] }> {
  const script = { title: "look for newer packages", readOnly: true, text: findScript };
  const fields = await mustRunApt(host, script, signal);
  const packages = fields.get("package") ?? [];
  const heldBack = runtimeIn(fields).flatMap((one) => (packages.includes(one.package) ? [] : [one.package]));
  const [needsReboot, inPlace] = [needsRebootIn(fields), fields.get("inPlace")];
  return { packages, needsReboot, ...(inPlace && !needsReboot && { inPlace }), heldBack };
}

/**
 * Upgrades the packages of a machine and keeps its configuration files. Without `inPlace`, its node must not have tasks.
 *
 * @returns whether the machine needs a reboot.
 * @throws BeltError `engine.install` if apt fails.
 */
export async function upgradePackages(
  host: AptHost,
  inPlace: HostUpgrade["inPlace"],
  signal: AbortSignal,
): Promise<boolean> {
  const how = inPlace ? { text: inPlaceScript, args: inPlace } : { text: upgradeScript };
  const script = { title: "upgrade the packages", ...how, deadlineMs: 3 * aptDeadlineMs };
  return needsRebootIn(await mustRunApt(host, script, signal));
}

async function mustRunApt(host: AptHost, script: Script, signal: AbortSignal): Promise<Fields> {
  const result = await runApt(host, script, signal);
  if (result.code !== 0) throw installFailed(host.connection.name, `cannot ${script.title}`, result);
  return result.fields;
}

/** A source that does not answer is an error: without its lists, a host would seem to be up to date. */
const refreshAll = "refresh -o APT::Update::Error-Mode=any || fail 1";

const sayReboot = `${rebootLines}
rm -f "$log"`;

const findScript = `${aptFunctions}${restartFunctions}
${refreshAll}
unfinished=$(dpkg-query -W -f '\${db:Status-Status} \${Package}\\n' | sed -nE 's/^(half-|unpacked)[^ ]* //p')
quietly apt-get -s -q --with-new-pkgs upgrade || [ -n "$unfinished" ] || fail 1
for package in $({ echo "$unfinished"; sed -n 's/^Inst \\([^ ]*\\) .*/\\1/p' "$log"; } | sort -u); do say package "$package"; done
upgrades=$(sed -n 's/^Inst \\([^ ]*\\) [^(]*(\\([^ ]*\\) .*/\\1=\\2/p' "$log")
if [ -n "$upgrades" ] && quietly restarts_nothing $upgrades; then
  for upgrade in $upgrades; do say inPlace "$upgrade"; done
fi
${runtimeLines}
${sayReboot}`;

/** Only the versions that were examined: apt's lists may have gained a kernel or a containerd since. */
const inPlaceScript = `${aptFunctions}
change_packages --only-upgrade --no-remove --no-install-recommends install "$@" || fail 1
${sayReboot}`;

/** The machine has no tasks, so services with old libraries may restart, if needrestart is there to do it. */
const upgradeScript = `${aptFunctions}
unset NEEDRESTART_SUSPEND
export NEEDRESTART_MODE=a
${refreshAll}
repair
change_packages --with-new-pkgs upgrade || fail 1
${sayReboot}`;
