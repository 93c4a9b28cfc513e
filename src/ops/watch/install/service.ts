import { withoutHostSettings } from "../../../config/edit/machines.ts";
import type { ClusterContext } from "../../../core/context.ts";
import { field, mustRunScript, runScript } from "../../../core/hosts/steps/script.ts";
import { installedAs, watcherFiles } from "../../../core/hosts/watcher-files.ts";
import { readRecord, type SharedRecord, updateRecord } from "../../../core/shared/record.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { seal } from "../../../state/seal.ts";
import type { ManagerApi } from "../../../swarm/engine.ts";
import { poll } from "../../../util/async/wait.ts";
import { credentialsIn, hidingCredentials } from "../../../util/credentials.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { randomHex } from "../../../util/random.ts";
import { Secret } from "../../../util/secret.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { bundleOf } from "../../access/export-cluster.ts";
import type { Delivered } from "./program.ts";
import { environmentText, unitText } from "./unit.ts";

/** How long a new watcher may take until its first heartbeat, in milliseconds. */
const firstBeatMs = 90_000;
/** A watcher that has used this much of a processor in that time, without a crash, is still starting: the wait begins again. */
const starting = { cpuMs: firstBeatMs / 10, mostWaits: 10 };

/** An export of the cluster, as `belt import` reads it. */
interface Export {
  readonly sealed: string;
  readonly passphrase: Secret;
}

/** The cluster for a watcher's folder. The file there only has to lead it to the swarm, which has the applied one. */
export async function exportForWatcher(context: ClusterContext): Promise<Export> {
  const { given, references: _, files: __, ...bundle } = await bundleOf(context, true);
  const clusterFile = withoutHostSettings(bundle.clusterFile, context.spec.groups);
  const sets = given?.sets.filter(
    (set) => !/^(?:engine\.(?:daemon|proxy|registries)|(?:groups\.[^.]+\.)?host)[.=]/.test(set),
  );
  const passphrase = new Secret(randomHex(32));
  const text = JSON.stringify({ ...bundle, clusterFile, given: given && { ...given, sets } });
  // Nobody can guess this passphrase, and the usual cost would take 256 MiB and much time on a small machine.
  const sealed = await seal(text, passphrase, 10);
  return { sealed, passphrase };
}

/** What one machine's service is made of. */
export interface Service extends Export {
  readonly connection: Connection;
  readonly manager: ManagerApi;
  readonly program: Delivered;
  readonly variables: Readonly<Record<string, string>>;
  /** More options of `belt watch`. */
  readonly options: readonly string[];
}

/**
 * Sets up a machine's watcher, in place of an earlier one, and waits for its heartbeat. All secrets are in the text of a script, which goes
 * over standard input, and only the shell's own commands handle them.
 *
 * @throws BeltError `timeout` with the end of the unit's log, `ssh.command-failed`
 */
export async function startService(context: ClusterContext, service: Service, signal: AbortSignal): Promise<void> {
  const { connection, manager, program, variables, sealed, passphrase } = service;
  const { name } = connection;
  const cluster = context.spec.name;
  const { unit, unitFile, programs, state } = watcherFiles(cluster);
  const [home, credentialsFile] = [`${state}/home`, `${state}/environment`];
  const text = unitText({
    cluster,
    program: program.command,
    options: ["--runs-on", name, ...service.options],
    uid: 0,
    folder: state,
    variables: { HOME: state, BELT_HOME: home },
    credentialsFile,
  });
  const write = (file: string, content: string): string => `printf %s ${quoteArgument(content)} >${file}`;
  // The earlier watcher runs on until the new folder is complete.
  const placing = `
set -e
umask 077
mkdir -p ${state}
chmod 700 ${state}
cd ${state}
rm -rf new
mkdir new
trap 'rm -rf ${state}/new' EXIT
${write("new/export", sealed)}
${write("new/passphrase", passphrase.reveal())}
${write("new/environment", environmentText(variables))}
${write("new/unit", text)}
HOME=${state} BELT_HOME=${state}/new/home ${quoteCommand(program.command)} import new/export --passphrase-file new/passphrase >/dev/null
[ ! -e ${unitFile} ] || systemctl stop ${unit}
rm -rf ${home}
mv new/home new/environment .
install -m 644 new/unit ${unitFile}
for old in ${programs}/*; do [ "$old" = ${program.folder} ] || rm -rf "$old"; done
systemctl daemon-reload
systemctl enable --quiet ${unit}
rm -rf new
sync -f ${state} ${unitFile}`;
  await mustRunScript(connection, { title: "install the watcher", text: placing, deadlineMs: 180_000 }, signal);
  await forgetHeartbeats(manager, [name], signal);
  await mustRunScript(connection, { title: "start the watcher", text: `systemctl start ${unit}` }, signal);
  await awaitHeartbeat(context, { connection, manager, variables }, signal);
}

/** Waits until a machine's watcher is heard from. @throws BeltError `timeout` with the end of the unit's log. */
export async function awaitHeartbeat(
  context: ClusterContext,
  { connection, manager, variables }: Pick<Service, "connection" | "manager" | "variables">,
  signal: AbortSignal,
): Promise<void> {
  const { name } = connection;
  const { unit } = watcherFiles(context.spec.name);
  const what = `the watcher on ${name} did not send a heartbeat`;
  const wait = {
    ms: firstBeatMs,
    everyMs: 1000,
    what,
    retryIf: (error: unknown) => isBeltError(error) && error.retryable,
  };
  const isHeard = async (inner: AbortSignal) =>
    Object.values((await readRecord(manager, inner)).watchers).some(({ who }) => who === installedAs(name));
  const reading = {
    title: "read the watcher's log",
    text: `systemctl show -p NRestarts -p CPUUsageNSec ${unit} | while IFS== read -r key value; do say "$key" "$value"; done
journalctl --unit ${unit} --lines 8 --output cat --no-pager`,
  };
  for (let [waits, usedMs] = [1, 0]; !(await poll(context.deps, wait, signal, isHeard)); waits += 1) {
    const { fields, output } = await runScript(connection, reading, signal);
    const cpuMs = Number(field(fields, "CPUUsageNSec")) / 1e6;
    const isStarting = field(fields, "NRestarts") === "0" && cpuMs - usedMs >= starting.cpuMs;
    usedMs = cpuMs;
    if (isStarting && waits < starting.mostWaits) continue;
    const log = hidingCredentials(credentialsIn(variables))(output).split("\n").map(visibleLine).join("\n");
    throw new BeltError("timeout", `${what} within ${(waits * firstBeatMs) / 1000} s. Its log ends with:\n${log}`, {
      hint: `The watcher's credentials are still on ${name}. Fix the cause and install again, or remove the watcher: belt watch uninstall ${name}`,
    });
  }
  const installed = ({ reinstall }: SharedRecord) => ({ reinstall: reinstall.filter((one) => one !== name) });
  await updateRecord(manager, installed, signal);
}

/** Removes the heartbeats of the watchers that were installed on these machines. */
export async function forgetHeartbeats(
  manager: ManagerApi,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const gone = names.map(installedAs);
  await updateRecord(
    manager,
    ({ watchers }) => ({
      watchers: Object.fromEntries(Object.entries(watchers).filter(([, { who }]) => !gone.includes(who))),
    }),
    signal,
  );
}
