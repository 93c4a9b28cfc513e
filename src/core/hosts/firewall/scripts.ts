import type { Connection } from "../../../ssh/connection.ts";
import { base64 } from "../steps/file-scripts.ts";
import { mustRunScript } from "../steps/script.ts";
import {
  desiredLink,
  keeperFile,
  keeperText,
  linkRulesFile,
  loadedFile,
  rulesFile,
  trialFolder,
  unitFile,
  unitName,
  unitText,
  wayBackUnit,
} from "./host-files.ts";
import { linkTableName } from "./link-rules.ts";
import { tableName } from "./rules.ts";

/**
 * The shell function `outside_links`, which prints the links with outside traffic: `bridge NAME` for each bridge that has such a
 * link as a port, or a default route, and `link NAME` for each Ethernet link that is neither a bridge port nor a VLAN. Containers
 * and virtual machines are connected by links without hardware or another link below them. Source:
 * Documentation/ABI/testing/sysfs-class-net of the kernel.
 */
export const outsideLinksScript = `
default_routes() {
  while read -r link to _ _ _ _ _ mask _; do [ "$to$mask" != 0000000000000000 ] || echo "$link"; done </proc/net/route
  [ -r /proc/net/ipv6_route ] || return 0
  while read -r to length _ _ _ _ _ _ _ link; do
    case "$to$length" in *[!0]*) ;; *) echo "$link" ;; esac
  done </proc/net/ipv6_route
}
stands_on() { for below; do if [ -e "$below" ]; then return 0; fi; done; return 1; }
outside_links() (
  outward=" $(default_routes | tr '\\n' ' ')"
  cd /sys/class/net || exit 1
  for link in *; do
    if [ -d "$link/bridge" ]; then set -- "$link"/brif/*/device "$link"/brif/*/lower_*
    else set -- "$link/device" "$link"/lower_*; fi
    case "$outward" in *" $link "*) ;; *) stands_on "$@" || continue ;; esac
    if [ -d "$link/bridge" ]; then echo "bridge $link"; fi
    if [ "$(cat "$link/type")" != 1 ] || [ -e "$link/master" ] || grep -q '^DEVTYPE=.*vlan' "$link/uevent"; then continue; fi
    echo "link $link"
  done
)`;

/** The rules of one host: those of its own stack, and those of its links. */
export interface RuleTexts {
  readonly own: string;
  readonly links: string;
}

/** The expected contents of a host's files, of which {@link checkScript} reports a digest. */
export function filesOf({ own, links }: RuleTexts): string {
  return own + links + keeperText + unitText;
}

const tables = [tableName, linkTableName];

/**
 * Prints a digest of our tables as the kernel lists them, and of the links that they are for: an outside bridge that was created
 * later would count as a container bridge. Fails if a table is missing.
 */
const listingDigest = `${outsideLinksScript}
sum() { sha256sum | cut -d' ' -f1; }
tables_digest() { listing=$(${tables.map((table) => `nft list table ${table}`).join(" 2>/dev/null && ")} 2>/dev/null) && { printf '%s\\n' "$listing"; outside_links; } | sum; }`;

/** Reports the digests of the tables, `loaded` now and `recorded` when they were confirmed. Changes nothing. */
export const inspectScript = `${listingDigest}
digest=$(tables_digest) && say loaded "$digest"
[ ! -r ${loadedFile} ] || say recorded "$(cat ${loadedFile})"`;

/** Reports everything of ours on the host, and the links with outside traffic. Changes nothing. */
export const checkScript = `${inspectScript}
say connection "$SSH_CONNECTION"
if command -v nft >/dev/null 2>&1 && { [ -e /etc/protocols ] || ! command -v apt-get >/dev/null; }; then say nft yes; fi
[ ! -r ${unitFile} ] || say files "$(cat ${rulesFile} ${linkRulesFile} ${keeperFile} ${unitFile} 2>/dev/null | sum)"
[ ! -L ${desiredLink} ] || say wanted yes
[ ! -e ${trialFolder} ] || say trial yes
if [ -r ${unitFile} ] && systemctl -q is-active ${unitName}; then say kept yes; fi
outside_links | while read -r kind link; do say "$kind" "$link"; done`;

/** How {@link trialScript} ends when it fails. */
export const trialFailures = { rulesRefused: 3, noWayBack: 4 } as const;

/** The rollback. It and the confirmation both rename the mark: whichever is first wins. */
const wayBack = `main() {
  mv ${trialFolder}/unconfirmed ${trialFolder}/taken-back 2>/dev/null || exit 0
  nft -f ${trialFolder}/before.nft || { ${tables.map((table) => `nft delete table ${table}`).join("; ")}; }
  rm -rf ${trialFolder}
}
main`;

/** Rolls back unconfirmed rules immediately. Reports \`taken yes\` if there were any. */
export const takeBackScript = `
if [ -e ${trialFolder}/unconfirmed ]; then say taken yes; fi
if [ -e ${trialFolder}/way-back ]; then sh ${trialFolder}/way-back; fi
systemctl stop ${wayBackUnit}.timer 2>/dev/null
systemctl reset-failed ${wayBackUnit}.service 2>/dev/null
rm -rf ${trialFolder}`;

/**
 * Loads rules on trial. Unconfirmed rules of an earlier run are rolled back first, so that a rollback always restores confirmed
 * rules. The timer starts before the rules are loaded and runs on the host: killing belt or losing the connection does not stop
 * it.
 */
export function trialScript({ own, links }: RuleTexts, seconds: number): string {
  return `${takeBackScript}
mkdir -m 700 ${trialFolder} || exit 1
cd ${trialFolder} || exit 1
printf %s ${base64(own)} | base64 -d >own.nft || exit 1
printf %s ${base64(links)} | base64 -d >links.nft || exit 1
cat own.nft links.nft >new.nft || exit 1
printf %s ${base64(wayBack)} | base64 -d >way-back || exit 1
if ! said=$(nft -c -f new.nft 2>&1); then
  rm -rf ${trialFolder}
  printf '%s\\n' "$said"
  exit ${trialFailures.rulesRefused}
fi
for table in ${tables.map((table) => `"${table}"`).join(" ")}; do
  printf 'table %s\\ndelete table %s\\n' "$table" "$table"
  nft "list table $table" 2>/dev/null
done >before.nft
: >unconfirmed
if ! said=$(systemd-run --quiet --collect --on-active=${seconds} --timer-property=AccuracySec=1s \\
  --unit=${wayBackUnit} -- sh ${trialFolder}/way-back 2>&1); then
  rm -rf ${trialFolder}
  printf '%s\\n' "$said"
  exit ${trialFailures.noWayBack}
fi
if ! said=$(nft -f new.nft 2>&1); then
  sh way-back
  systemctl stop ${wayBackUnit}.timer
  printf '%s\\n' "$said"
  exit ${trialFailures.rulesRefused}
fi`;
}

/**
 * Confirms rules on trial and makes them permanent. Runs over a connection that was opened after they were loaded. Reports
 * \`late yes\` if the rollback was first. If it is cut off, the digests do not match, and the next run repeats it.
 */
export const confirmScript = `${listingDigest}
cd ${trialFolder} 2>/dev/null && mv unconfirmed confirmed 2>/dev/null || { say late yes; return 0; }
settle() { # path, from stdin: whole or not at all
  cat >"$1.beltkit-new" && chmod 644 "$1.beltkit-new" && sync "$1.beltkit-new" && mv -f "$1.beltkit-new" "$1"
}
mkdir -p "$(dirname ${rulesFile})" || exit 1
settle ${rulesFile} <own.nft || exit 1
settle ${linkRulesFile} <links.nft || exit 1
printf %s ${base64(keeperText)} | base64 -d | settle ${keeperFile} || exit 1
printf %s ${base64(unitText)} | base64 -d | settle ${unitFile} || exit 1
systemctl -q --no-reload enable ${unitName} && systemctl daemon-reload && systemctl restart ${unitName} || exit 1
tables_digest | settle ${loadedFile} || exit 1
systemctl stop ${wayBackUnit}.timer
cd / && rm -rf ${trialFolder}`;

/** Removes everything of ours: the tables, the unit, the files, the rollback. Missing parts are not an error. */
export const removalScript = `
${takeBackScript}
if [ -e ${unitFile} ]; then
  systemctl -q --no-reload disable ${unitName} 2>/dev/null
  systemctl stop ${unitName}
  rm -f ${unitFile} ${desiredLink}
  systemctl daemon-reload
  systemctl reset-failed ${unitName} 2>/dev/null
fi
for table in ${tables.map((table) => `"${table}"`).join(" ")}; do
  if nft "list table $table" >/dev/null 2>&1; then nft "delete table $table" || exit 1; fi
done
for file in ${rulesFile} ${linkRulesFile} ${keeperFile} ${loadedFile} ${unitFile}; do rm -f "$file" "$file.beltkit-new"; done
rmdir "$(dirname ${rulesFile})" 2>/dev/null
true`;

/**
 * Removes beltkit's firewall from a host: tables, unit, files. The nft package stays. A host without the firewall is not changed.
 *
 * @throws BeltError `ssh.*`
 */
export async function removeFirewall(connection: Connection, signal: AbortSignal): Promise<void> {
  await mustRunScript(connection, { title: "take the firewall away", text: removalScript }, signal);
}
