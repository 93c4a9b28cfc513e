import { quoteArgument } from "../../../util/process/shell.ts";
import { engineState } from "../inspect/engine-state.ts";
import type { SwarmAddressFile } from "../inspect/facts.ts";
import { base64, contentFunction, stageFunctions, writeLines } from "../steps/file-scripts.ts";
import {
  appliedFile,
  authorityFile,
  certificateFile,
  daemonJsonFile,
  fitFile,
  folder,
  issuedFile,
  keyFile,
  ownedFile,
  proxyFile,
  serviceDropInFile,
  socketDropInFile,
  strayLinksFile,
  tlsGuardFile,
} from "../steps/paths.ts";
import { proxyDropIn } from "../steps/proxy.ts";
import { cannotValidate, logFunctions } from "./engine-log.ts";
import { addStrayLinksDropIn } from "./stray-links.ts";

/** The port of the engine's TLS endpoint. */
const tlsPort = 2376;

/** The drop-in of docker.socket that adds a TCP address; the packaged unit is not changed. */
export function socketDropIn(address: string): string {
  return [
    "# Written by beltkit, which writes it anew when it differs.",
    "[Socket]",
    `ListenStream=${endpoint(address)}`,
    "FreeBind=true",
    "",
  ].join("\n");
}

/**
 * systemd listens on the TCP address whatever daemon.json says, and an engine without `tlsverify` would give root to anyone who
 * connects. Others may replace that file, so the engine must not start then.
 */
const tlsGuard = `# Written by beltkit.
[Service]
ExecStartPre=/bin/sh -c 'test ! -e ${socketDropInFile} || grep -Eqs "tlsverify.[[:space:]]*:[[:space:]]*true" ${daemonJsonFile} || { echo "${daemonJsonFile} lacks tlsverify, so port ${tlsPort} would be open to all. To repair it: belt up"; exit 1; }'
`;

/** `10.0.0.5:2376`, `[fd00::5]:2376`. */
export function endpoint(address: string): string {
  return address.includes(":") ? `[${address}]:${tlsPort}` : `${address}:${tlsPort}`;
}

/** A digest of our files that the engine and its socket read when they start. */
const digestFunction = `
digest() {
  set --
  for file in ${socketDropInFile} ${authorityFile} ${certificateFile} ${keyFile} ${serviceDropInFile} ${proxyFile}; do
    [ ! -f $file ] || set -- "$@" $file
  done
  cat /dev/null "$@" | sha256sum
}`;

/** Reports the machine's current configuration, and changes nothing. */
export const configurationScript = `${digestFunction}
${contentFunction}
content daemonJson ${daemonJsonFile}
content owned ${ownedFile}
content fit ${fitFile}
content dropIn ${socketDropInFile}
content proxy ${proxyFile}
content proxyDropIn ${serviceDropInFile}
unit=service
while IFS= read -r line; do
  case $line in
    '') unit=socket ;;
    ExecStart=*fd://*) say activated yes ;;
    *State=*) say "$unit.\${line%%=*}" "\${line#*=}" ;;
  esac
  case $line in ExecStart=*--containerd=/*)
    socket=\${line#*--containerd=}
    [ -S "\${socket%% *}" ] || say containerd off ;;
  esac
done <<END
${engineState}
END
[ ! -e ${keyFile} ] || say key yes
[ ! -e ${socketDropInFile} ] || [ -s ${tlsGuardFile} ] || say unguarded yes
[ -s ${strayLinksFile} ] || say keepsStrayLinks yes
if [ -e ${appliedFile} ]; then
  say configured yes
  read -r applied <${appliedFile}
  if [ "$(digest)" = "$applied" ]; then say applied yes; else say applied no; fi
elif [ -e ${socketDropInFile} ] || [ -e ${keyFile} ]; then say applied no
fi`;

/** What to do with a file of ours. */
export type FileChange =
  { readonly kind: "keep" } | { readonly kind: "write"; readonly text: string } | { readonly kind: "remove" };

/** The changes to make on the machine, in this order. */
export interface Application {
  /** The whole text of daemon.json; `undefined` leaves it unchanged. */
  readonly daemonJson: string | undefined;
  /** The whole text of the list of our keys; `undefined` leaves it unchanged. */
  readonly owned: string | undefined;
  /** The text of the engine's fit, if it gets one now. */
  readonly fit?: string | undefined;
  /** What to do with the socket's drop-in; `remove` also removes our certificates, after the restart. */
  readonly dropIn: FileChange;
  /** Whether a drop-in that stays lacks its guard; a new one always gets it. */
  readonly isUnguarded?: boolean;
  /** What to do with the variables of the engine's proxy, and with the drop-in that reads them. */
  readonly proxy: FileChange;
  /** The engine's addresses in the swarm, if it gets others. */
  readonly place?: SwarmAddressFile | undefined;
  /** Whether to restart the engine; otherwise it is only started if it does not run. */
  readonly restart: boolean;
  readonly hasSocket: boolean;
}

/** The exit codes of {@link applicationScript}. */
export const applicationFailures = { configurationRefused: 3, notStarted: 4 } as const;

/**
 * The script for an application. The applied file contains `pending` from before the first change until the engine has started
 * with all changes, so that the next run completes one that was cut off. Engines from 23.0 on validate the new daemon.json before
 * the running engine is stopped. File contents are inside the script, which is sent over stdin, so they appear in no argv.
 */
export function applicationScript(application: Application): string {
  const { daemonJson, owned, fit, dropIn, isUnguarded, proxy, place, restart, hasSocket } = application;
  const units = hasSocket ? "docker.socket docker.service" : "docker.service";
  return [
    engineFunctions,
    ...(daemonJson === undefined
      ? []
      : [
          `stage ${daemonJsonFile} ${base64(daemonJson)}`,
          validated(`dockerd --validate --config-file ${stagedFile}`, `rm -f ${stagedFile}`),
        ]),
    `mkdir -p ${folder} && chmod go-w ${folder} || exit 1`,
    ...(fit === undefined ? [] : writeLines(fitFile, fit)), // first: only an engine without our other files is fitted
    `echo pending >${appliedFile} || exit 1`,
    ...(owned === undefined ? [] : writeLines(ownedFile, owned)),
    ...(daemonJson === undefined ? [] : [`settle ${daemonJsonFile} || exit 1`]),
    ...(dropIn.kind === "write" || isUnguarded ? writeLines(tlsGuardFile, tlsGuard) : []),
    ...(dropIn.kind === "write" ? writeLines(socketDropInFile, dropIn.text) : []),
    ...(dropIn.kind === "remove" ? [socketDropInFile, tlsGuardFile].flatMap(removeDropIn) : []),
    ...proxyLines(proxy),
    addStrayLinksDropIn,
    `${enable} ${units} || exit 1`,
    "systemctl daemon-reload",
    ...(restart ? [`systemctl stop docker.service ${hasSocket ? "docker.socket" : ""}`] : []),
    ...(place ? writeLines(quoteArgument(place.file), place.text) : []),
    `systemctl reset-failed ${units} 2>/dev/null`,
    `systemctl start ${units} 2>/dev/null || not_started`,
    ...(dropIn.kind === "remove" ? [`rm -f ${authorityFile} ${certificateFile} ${keyFile} ${issuedFile}`] : []),
    `digest >${appliedFile}`,
  ].join("\n");
}

/** `not_started` ends a script with what the engine said. */
export const engineFunctions = `${digestFunction}${stageFunctions}${logFunctions}
not_started() {
  last_words docker
  exit ${applicationFailures.notStarted}
}`;

const stagedFile = `${daemonJsonFile}.beltkit-new`;

/** Ends the script with what the engine says if it refuses a configuration. Engines before 23.0 cannot tell. */
const validated = (command: string, onRefusal = ":"): string => `
if ! said=$(${command} 2>&1); then
  case $said in
    ${cannotValidate}) ;;
    *) ${onRefusal}; printf '%s\\n' "$said"; exit ${applicationFailures.configurationRefused} ;;
  esac
fi`;

/** Asks whether the engine would accept a daemon.json, and changes nothing. It ends like {@link applicationScript}. */
export function validationScript(daemonJson: string): string {
  return validated(`printf %s ${base64(daemonJson)} | base64 -d | dockerd --validate --config-file /dev/stdin`);
}

/** Skips the links of SysV scripts: systemd does not use them, and updating them takes as long as starting the engine. */
const enable = "SYSTEMCTL_SKIP_SYSV=1 systemctl -q --no-reload enable";

function proxyLines(proxy: FileChange): readonly string[] {
  if (proxy.kind === "keep") return [];
  if (proxy.kind === "remove") return [...removeDropIn(serviceDropInFile), `rm -f ${proxyFile}`];
  return [...writeLines(proxyFile, proxy.text, "600"), ...writeLines(serviceDropInFile, proxyDropIn)];
}

function removeDropIn(file: string): readonly string[] {
  return [`rm -f ${file}`, removeFolderOf(file)];
}

/** Removes the folder of a drop-in if it is empty. */
export function removeFolderOf(file: string): string {
  return `rmdir "$(dirname ${file})" 2>/dev/null`;
}
