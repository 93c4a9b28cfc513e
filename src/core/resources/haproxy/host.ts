/** What belt changes on one machine of a balancer. */
import type { Machine } from "../../../providers/provider.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { BeltError } from "../../../util/errors.ts";
import { base64, stageFunctions, writeLines } from "../../hosts/steps/file-scripts.ts";
import { field, mustRunScript, runScript, secondsFor } from "../../hosts/steps/script.ts";
import { renderConfig, type Setup, sectionName, serverName, weightOf, withFormat } from "./config.ts";
import {
  configFile,
  dropInFile,
  dropInText,
  selinuxFile,
  socketFile,
  stateFile,
  stateScriptFile,
  stateScriptText,
} from "./files.ts";
import { parseReading, type Reading, reportFunction } from "./reading.ts";

/** A machine of the balancer that has answered. */
export interface ProxyHost {
  readonly machine: Machine;
  readonly connection: Connection;
  readonly reading: Reading;
}

/** Whether a machine runs this setup, and will after a reboot. */
export function isInStep(reading: Reading, setup: Setup): boolean {
  const { text, digest } = renderConfig(setup, reading);
  const isSaved = withFormat(reading.text ?? "") === text && reading.startsAtBoot;
  return isSaved && reading.running === digest && commandsFor(reading, setup).length === 0;
}

/** Whether the configuration is not what belt wrote. One that another version of belt rendered has another digest. */
export function isEditedByHand(reading: Reading): boolean {
  if (reading.text === undefined || !reading.setup) return reading.text !== undefined;
  const { text, digest } = renderConfig(reading.setup, reading);
  return withFormat(reading.text) !== text && reading.text.includes(digest);
}

/**
 * Makes a machine run a setup, in one round trip. Drains go through the admin socket; everything else takes a reload, which keeps
 * open connections. A configuration that HAProxy refuses never replaces the old one.
 *
 * @returns what the machine tells afterwards.
 * @throws BeltError `host.unfit`, `ssh.*`
 */
export async function applySetup(
  { connection, reading }: ProxyHost,
  setup: Setup,
  signal: AbortSignal,
): Promise<Reading> {
  const { text, digest } = renderConfig(setup, reading);
  const commands = commandsFor(reading, setup);
  // HAProxy reads a line of commands into one buffer of 16 KiB.
  const batches = Map.groupBy(commands, (_, index) => Math.floor(index / 40));
  const script = [
    stageFunctions,
    reportFunction,
    // A process that has loaded an edit by hand still tells belt's digest.
    isEditedByHand(reading) ? `old=$(ask "show info" | grep '^Pid:')` : "old=",
    `runs() { info=$(ask "show info"); echo "$info" | grep -qix 'description: ${digest}' && ! echo "$info" | grep -qx "\${old:-none}"; }`,
    `stage ${configFile} ${base64(text)} 644`,
    `refusal=$(haproxy -c -f ${configFile}.beltkit-new 2>&1) ||`,
    `  { rm -f ${configFile}.beltkit-new; echo "$refusal"; exit ${refused}; }`,
    `before=$(base64 -w0 ${configFile} 2>/dev/null)`,
    `settle ${configFile} || exit 1`,
    ...(reading.startsAtBoot && reading.running === digest ? [] : serviceLines()),
    // Before a reload too: the old process accepts connections until the new one runs.
    ...[...batches.values()].map((some) => `ask '${some.join("; ")}' >/dev/null`),
    ...reloadLines(secondsFor(15, connection)),
    "report",
  ].join("\n");
  const result = await runScript(connection, { title: "configure HAProxy", text: script }, signal);
  const after = parseReading(result.fields);
  if (result.code === 0 && isInStep(after, setup)) return after;
  const lines = result.output.split("\n");
  const said = lines.find((line) => line.includes("[ALERT]"))?.replace(/^.*?\[ALERT\][^:]*: /, "") ?? lines.at(-1);
  const what = result.code === refused ? "refuses the configuration" : "does not run the new configuration";
  throw new BeltError("host.unfit", `HAProxy on ${connection.name} ${what}${said ? `: ${said}` : ""}`, {
    hint: `Read its log, then run the same command again: belt ssh ${connection.name} -- sudo journalctl -u haproxy -n 30`,
    retryable: true,
  });
}

/** The exit code for a configuration that fails `haproxy -c`. */
const refused = 3;

/** What makes the running servers drained or not, as the setup has them. */
function commandsFor(reading: Reading, { ports, servers }: Setup): readonly string[] {
  return servers.flatMap((server) =>
    ports.flatMap(({ port }) => {
      const key = `${sectionName(port)}/${serverName(server)}`;
      if (reading.servers.get(key)?.isIn !== server.isDrained) return [];
      return [`set server ${key} weight ${weightOf(server)}`, `set server ${key} state ready`];
    }),
  );
}

/** SELinux lets HAProxy use only the ports of web servers, unless `haproxy_connect_any` is on. */
function serviceLines(): readonly string[] {
  return [
    ...writeLines(stateScriptFile, stateScriptText, "644"),
    ...writeLines(dropInFile, dropInText, "644"),
    "if getsebool haproxy_connect_any 2>/dev/null | grep -q 'off$'; then",
    `  : >${selinuxFile} && setsebool -P haproxy_connect_any on || exit 1`,
    "fi",
    "systemctl daemon-reload && systemctl -q enable haproxy.service || exit 1",
  ];
}

/** If the new process fails, as when a port was taken meanwhile, the old one goes on, and gets its configuration back. */
function reloadLines(seconds: number): readonly string[] {
  return [
    "if ! runs; then",
    `  since=$(date +%s)`,
    '  if [ -n "$(ask "show info")" ]; then systemctl reload haproxy.service',
    "  else systemctl reset-failed haproxy.service 2>/dev/null; systemctl restart haproxy.service; fi",
    "  until runs; do",
    `    if [ $(($(date +%s) - since)) -ge ${seconds} ]; then`,
    '      journalctl -q -o cat -u haproxy.service --since "@$since" 2>/dev/null | tail -n 30',
    `      [ -z "$before" ] || { stage ${configFile} "$before" 644; settle ${configFile}; }`,
    "      exit 1",
    "    fi",
    "    sleep 0.1",
    "  done",
    "fi",
  ];
}

/** Stops belt's HAProxy and removes its files; the packages stay. Resolves with whether there was one. @throws BeltError `ssh.*` */
export async function removeHaproxy(connection: Connection, signal: AbortSignal): Promise<boolean> {
  const text = `
[ -e ${configFile} ] || exit 0
say found yes
systemctl -q disable --now haproxy.service || ! systemctl -q is-active haproxy.service || exit 1
[ ! -e ${selinuxFile} ] || setsebool -P haproxy_connect_any off || exit 1
rm -f ${dropInFile} ${stateScriptFile} ${stateFile} ${socketFile} ${selinuxFile} && systemctl daemon-reload || exit 1
rmdir "$(dirname ${dropInFile})" 2>/dev/null
systemctl reset-failed haproxy.service 2>/dev/null
rm -f ${configFile}`;
  return field(await mustRunScript(connection, { title: "remove HAProxy", text }, signal), "found") === "yes";
}
