import type { Connection } from "../../../ssh/connection.ts";
import { usualBridgePools } from "../../plan/bridge-pools.ts";
import { undoBootOrderScript } from "../steps/boot-order.ts";
import { stageFunctions } from "../steps/file-scripts.ts";
import {
  daemonJsonFile,
  earlyBindFile,
  folder,
  heldFile,
  keptFolder,
  keyFile,
  mountDropInFile,
  ownedLoginsFile,
  proxyFile,
  serviceDropInFile,
  socketDropInFile,
  strayLinksFile,
  sysctlFile,
  tlsGuardFile,
} from "../steps/paths.ts";
import { loginLines, loginsScript } from "../steps/registry-logins.ts";
import { mustRunScript } from "../steps/script.ts";
import { undoSysctlScript } from "../steps/sysctl.ts";
import { jsonText, mergeDaemonJson, reportedKeys } from "./daemon-json.ts";
import { keptFit } from "./engine-fit.ts";
import { configurationScript, removeFolderOf } from "./engine-unit.ts";
import { removeStrayLinks } from "./stray-links.ts";

/** What releasing an engine changes on its machine. */
export interface EngineRelease {
  /** The new text of daemon.json; `undefined` if it held only our keys and is removed. */
  readonly daemonJson: string | undefined;
  /** The lines of a script that remove our logins to registries. */
  readonly logins: readonly string[];
  /** Whether the engine has anything of ours. */
  readonly isNeeded: boolean;
}

/** Reads our settings on an engine. Changes nothing. @throws BeltError `engine.unfit` for files that are not JSON. */
export async function planEngineRelease(connection: Connection, signal: AbortSignal): Promise<EngineRelease> {
  const logins = `[ ! -e ${ownedLoginsFile} ] || {\n${loginsScript}\n}`;
  const ours = `for ours in ${folder} ${sysctlFile} ${earlyBindFile} ${mountDropInFile} ${strayLinksFile}; do [ ! -e "$ours" ] || say ours yes; done`;
  const text = `${configurationScript}\n${logins}\n${ours}`;
  const fields = await mustRunScript(connection, { title: "find beltkit's settings on the engine", text }, signal);
  const current = reportedKeys(connection.name, fields, "daemonJson");
  const owned = reportedKeys(connection.name, fields, "owned");
  // Where docker0's usual network was not free, it must not return there at the next boot: that could lock the host's owner out.
  const pools = keptFit(fields)?.pools;
  const staying = pools && pools[0] !== usualBridgePools[0] && current["default-address-pools"];
  const { merged } = mergeDaemonJson(current, owned, staying ? { "default-address-pools": staying } : {});
  return {
    daemonJson: Object.keys(merged).length === 0 ? undefined : jsonText(merged),
    logins: loginLines(connection.name, fields, {}),
    isNeeded: fields.has("ours") || fields.has("dropIn"),
  };
}

/**
 * Removes beltkit's settings from an engine: its keys in daemon.json, drop-ins, certificates, logins to registries, the hold on its
 * packages. The packages and containers stay. The engine is restarted only if requested; until its next restart it keeps its current settings.
 *
 * @throws BeltError `ssh.command-failed`
 */
export async function releaseEngine(
  connection: Connection,
  release: EngineRelease & { readonly restart: boolean },
  signal: AbortSignal,
): Promise<void> {
  if (!release.isNeeded) return;
  const text = releaseScript(release);
  await mustRunScript(
    connection,
    { title: "remove beltkit's settings from the engine", text, deadlineMs: 180_000 },
    signal,
  );
}

function releaseScript({ daemonJson, logins, restart }: EngineRelease & { readonly restart: boolean }): string {
  const isOurs = `[ -s ${folder}/owned.json ]`;
  const write =
    daemonJson === undefined
      ? `rm -f ${daemonJsonFile}`
      : `printf %s ${Buffer.from(daemonJson).toString("base64")} | base64 -d >${daemonJsonFile}.beltkit-new && cat ${daemonJsonFile}.beltkit-new >${daemonJsonFile} && rm -f ${daemonJsonFile}.beltkit-new`;
  return [
    ...(logins.length > 0 ? [stageFunctions, ...logins] : []),
    // The endpoint goes first: wherever this ends, no engine starts with it and without TLS.
    `rm -f ${socketDropInFile} ${serviceDropInFile} ${tlsGuardFile} ${strayLinksFile} || exit 1`,
    ...[socketDropInFile, serviceDropInFile].map(removeFolderOf),
    "systemctl daemon-reload || exit 1",
    `if ${isOurs} && [ -e ${daemonJsonFile} ]; then ${write} || exit 1; fi`,
    releaseHolds,
    // The folder may be a link or a mount point, but no secret may stay in it.
    `rm -rf ${keyFile} ${proxyFile} ${keptFolder} || exit 1`,
    `rm -rf ${folder}`,
    undoSysctlScript,
    undoBootOrderScript,
    ...(restart ? [restartScript] : []),
    "true",
  ].join("\n");
}

/** Packages that others held before stay on hold. */
const releaseHolds = `
if [ -e ${heldFile} ]; then
  held=$(apt-mark showhold | grep -xF -f ${heldFile})
  [ -z "$held" ] || apt-mark unhold $held >/dev/null || exit 1
fi`;

/** Does not start an engine that does not run. */
const restartScript = `
if systemctl -q is-active docker.service; then
  systemctl stop docker.service docker.socket 2>/dev/null
  systemctl reset-failed docker.service docker.socket 2>/dev/null
  ${removeStrayLinks}
  systemctl start docker.socket 2>/dev/null
  systemctl start docker.service || exit 1
elif systemctl -q is-active docker.socket; then systemctl restart docker.socket || exit 1
fi`;
