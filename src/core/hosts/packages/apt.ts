import { BeltError } from "../../../util/errors.ts";
import type { EngineUpgrade } from "../../plan/engine-upgrade.ts";
import { engineVersionOf } from "../../plan/engine-versions.ts";
import { requireFit } from "../inspect/fitness.ts";
import { folder, heldFile, installingFile } from "../steps/paths.ts";
import { proxyExports } from "../steps/proxy.ts";
import type { Script, ScriptResult } from "../steps/script.ts";
import { field, runScript } from "../steps/script.ts";
import type { InspectContext, StepContext } from "../steps/step.ts";

const minute = 60_000;

/**
 * How long one script with apt in it may take, in milliseconds: it may wait five minutes for a lock that was taken in the
 * meantime.
 */
export const aptDeadlineMs = 20 * minute;

/** The source with which belt adds Docker's repository to apt. */
export const dockerSourceFile = "/etc/apt/sources.list.d/beltkit-docker.sources";

/** A host, and the engine of the cluster file, whose proxy apt uses too. */
export type AptHost = Pick<InspectContext, "connection" | "engineSpec">;

/** Runs a script that uses apt or curl, through the proxy of the cluster file, if it has one. */
export async function runApt(
  { connection, engineSpec }: AptHost,
  script: Script,
  signal: AbortSignal,
): Promise<ScriptResult> {
  const text = `${proxyExports(engineSpec)}${script.text}`;
  return await runScript(connection, { deadlineMs: aptDeadlineMs, ...script, text }, signal);
}

/**
 * Shell functions for scripts that use apt. Apt's output goes to a file on the machine: if it went to our pipe, a lost connection
 * would kill apt while dpkg is working.
 *
 * `install_packages` goes back to an older version only if `$downgrade` is apt's option for that. It removes a package only if that
 * came along with others and a new one takes its place, as Debian's tini-static does with tini, or tini again on the way back. Others
 * that would have to go, except those in `$leaving`, are reported as `keeps`, and those that were installed on purpose, but would be replaced, as `wanted`.
 *
 * `refresh` waits a minute for others that refresh apt's lists, such as unattended upgrades: apt itself does not wait for that lock.
 * Apt reads no source at all while two for one repository differ in their key file, so ours for Docker's gives way to the host's own.
 *
 * `begin` marks an install in progress, and prevents the engine's units from starting while the mark exists, so that the first
 * start already reads our configuration. The condition is under /run, so a reboot clears it.
 */
export const aptFunctions = `
export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1
log=$(mktemp /run/beltkit-apt.XXXXXX) || exit 1
units="docker.service docker.socket"
quietly() { "$@" >>"$log" 2>&1; }
refresh() {
  for _ in 1 2 3 4 5 6 7 8 9 10 11 12; do
    quietly apt-get -q -o Acquire::Retries=3 "$@" update && return 0
    if [ -e ${dockerSourceFile} ] && grep -q '^E: Conflicting values .*//download.docker.com/' "$log"; then
      rm -f ${dockerSourceFile}
      : >"$log"
    else
      tail -n 3 "$log" | grep -q 'get lock' || return 1
      sleep 5
    fi
  done
  return 1
}
change_packages() {
  quietly apt-get -q -y -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0 \\
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}
install_packages() {
  set -- --no-install-recommends $downgrade install "$@"
  change_packages --no-remove "$@" && return 0
  tail -n 3 "$log" | grep -q 'remove is disabled' && only_replaces "$@" || return 1
  : >"$log"
  change_packages "$@"
}
only_replaces() {
  changes=$(apt-get -s -q "$@" 2>>"$log") || return 1
  new=$(echo "$changes" | sed -n 's/^Inst \\([^ ]*\\) .*(\\([^ ]*\\) .*/\\1=\\2/p')
  new_names=$(echo "$new" | sed 's/[:=].*//')
  replaced=$(apt-cache show $new 2>/dev/null | sed -n 's/^Replaces: //p' | names)
  came_along=$(apt-mark showauto)
  refused=
  for package in $(echo "$changes" | sed -n 's/^Remv \\([^ ]*\\) .*/\\1/p'); do
    case "$leaving " in *" $package "*) continue ;; esac
    if ! echo "$replaced" | grep -qxF "\${package%%:*}" &&
      ! dpkg-query -W -f '\${Replaces}\\n' "$package" | names | grep -qxF "$new_names"; then refused=yes; say keeps "$package"
    elif ! echo "$came_along" | grep -qxF "$package"; then refused=yes; say wanted "$package"; fi
  done
  [ -z "$refused" ]
}
there() {
  case $(dpkg-query -W -f '\${db:Status-Status}' "$1" 2>/dev/null) in ''|not-installed|config-files) return 1 ;; esac
}
names() { tr ',' '\\n' | sed 's/^ *//; s/[ :].*//'; }
begin() {
  mkdir -p ${folder} && : >${installingFile}
  for unit in $units; do
    mkdir -p "/run/systemd/system/$unit.d"
    printf '[Unit]\\nConditionPathExists=!${installingFile}\\n' >"/run/systemd/system/$unit.d/10-beltkit-install.conf"
  done
  systemctl daemon-reload
}
release() {
  for unit in $units; do
    rm -f "/run/systemd/system/$unit.d/10-beltkit-install.conf"
    rmdir "/run/systemd/system/$unit.d" 2>/dev/null
  done
  systemctl daemon-reload
}
finish() { rm -f ${installingFile}; release; }
repair() {
  [ -n "$(dpkg --audit 2>/dev/null)$(ls /var/lib/dpkg/updates 2>/dev/null)" ] || return 0
  quietly dpkg --force-confdef --force-confold --configure -a || install_packages -f
}
fail() {
  if command -v dockerd >/dev/null 2>&1; then release; else finish; fi
  tail -n 60 "$log"
  rm -f "$log"
  exit "$1"
}`;

/**
 * Installs and holds the packages in its arguments (each a name, or name=version). If it was cut off at any point, running it
 * again completes the install. An engine from the other source, Docker's or the distribution's, is removed for it, but never purged:
 * that may delete its data. The distribution's containerd and runc are neither held nor marked as wanted, so that its own security
 * updates still reach them. It reports the engine's version and the state of its service.
 */
export const installScript = `${aptFunctions}
names= unwanted=
for package in "$@"; do
  name=\${package%%=*}
  case $name in
    containerd|runc) [ -n "$(apt-mark showmanual "$name")" ] || unwanted="$unwanted $name" ;;
    *) names="$names $name" ;;
  esac
done
others= leaving=
case "$names " in
  *" docker-ce "*) ! there docker.io || others="docker.io docker-cli" ;;
  *" docker.io "*) ! there docker-ce || others="docker-ce docker-ce-cli containerd.io" ;;
esac
for package in $others; do
  if there "$package"; then leaving="$leaving $package"; set -- "$@" "$package-"; fi
done
[ -e /etc/ssl/certs/ca-certificates.crt ] || set -- "$@" ca-certificates
read -r apparmor 2>/dev/null </sys/module/apparmor/parameters/enabled || apparmor=N
[ "$apparmor" != Y ] || command -v apparmor_parser >/dev/null 2>&1 || set -- "$@" apparmor
begin
held=$(apt-mark showhold $names $leaving)
give_up() { [ -z "$held" ] || quietly apt-mark hold $held; fail 1; }
quietly apt-mark unhold $names $leaving
repair
if ! install_packages "$@"; then
  grep -qE 'Failed to fetch|Unable to fetch|Hash Sum mismatch' "$log" || give_up
  refresh
  install_packages "$@" || give_up
fi
[ -z "$unwanted" ] || quietly apt-mark auto $unwanted
ours=$(printf '%s\\n' $names | grep -vxF "$held")
[ -z "$ours" ] || echo "$ours" >>${heldFile}
quietly apt-mark hold $names || fail 1
finish
rm -f "$log"
say dockerd "$(dockerd --version 2>/dev/null)"
say active "$(systemctl is-active docker.service 2>/dev/null)"`;

/**
 * Apt's error: the last three lines with an `E:`, or dpkg's error lines, or at least the last line. Before them comes a list that could
 * not be fetched: apt only warns of that, and then misses the package.
 */
function complaintOf(output: string): string {
  const lines = output.split("\n").map((line) => line.trim());
  const errors = lines.filter((line) => /^(E:|dpkg: error|curl: )/.test(line));
  const chosen = errors.length > 0 ? [...new Set(errors)].slice(-3) : lines.filter((line) => line !== "").slice(-1);
  const cause = lines.filter((line) => line.startsWith("W: Failed to fetch")).slice(0, 1);
  return [...cause, ...chosen].join("; ") || "apt printed nothing";
}

/** The error for a failed script that uses apt. */
export function installFailed(
  name: string,
  what: string,
  result: ScriptResult,
  hint = "fix what apt reports there, then run the same command again",
): BeltError {
  const refused = refusedRemoval(result) ?? { message: complaintOf(result.output), hint };
  return new BeltError("engine.install", `${name}: ${what}: ${refused.message}`, {
    hint: refused.hint,
    retryable: true,
  });
}

/** What is said of packages that are in the way; `undefined` if there are none. */
function refusedRemoval({ fields }: ScriptResult): { readonly message: string; readonly hint: string } | undefined {
  const [keeps, wanted] = [new Set(fields.get("keeps")), new Set(fields.get("wanted"))]; // apt may have been asked twice
  if (keeps.size + wanted.size === 0) return undefined;
  const all = [...keeps, ...wanted].join(" and ");
  const ways = [
    ...(keeps.size > 0 ? [`apt-get remove ${[...keeps].join(" ")}`] : []),
    ...(wanted.size > 0 ? [`apt-mark auto ${[...wanted].join(" ")}`] : []),
  ];
  return {
    message: `apt would have to remove ${all}, and belt never removes packages that it did not install`,
    hint: `If you do not need ${all}, run on the host as root: ${ways.join(" && ")}. Then run the same command again.`,
  };
}

/**
 * Installs packages of the engine, holds them, and resolves with the installed engine's version.
 *
 * @throws BeltError `engine.install`
 */
export async function installPackages(
  context: StepContext,
  { packages, mayGoBack = false }: Pick<EngineUpgrade, "packages" | "mayGoBack">,
  signal: AbortSignal,
): Promise<string> {
  const { name } = context.machine;
  const text = `${mayGoBack ? "downgrade=--allow-downgrades\n" : ""}${installScript}`;
  const script = { title: "install the engine", text, args: packages };
  const result = await runApt(context, script, signal);
  if (result.code !== 0) throw installFailed(name, `cannot install ${packages.join(" ")}`, result);
  const engineVersion = engineVersionOf(field(result.fields, "dockerd"));
  context.facts = { ...context.facts, engineVersion, engineActive: field(result.fields, "active") === "active" };
  requireFit(name, context.facts, context.engineSpec);
  return engineVersion;
}
