import { gunzipSync } from "node:zlib";
import {
  answerDeadlineMs,
  type ClusterContext,
  type EngineContext,
  hasPowerSwitch,
  type LiveCluster,
  reach,
} from "../../core/context.ts";
import { readLastLog } from "../../core/hosts/engine/engine-log.ts";
import { loadState } from "../../core/hosts/load-state.ts";
import { findRoot, readKnownManagers, usualRoot } from "../../core/hosts/swarm-state.ts";
import { haveSameSnapshot } from "../../core/observe/manager-state.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import { countsOf, countsText, without } from "../../swarm/inventory.ts";
import { hostIn } from "../../swarm/ports.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { withProgress } from "../../util/async/wait.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { fieldsOf } from "../../util/text/protobuf.ts";
import { restartFailed } from "../doctor/ladder/symptoms.ts";
import { expiredAs } from "../membership/expired.ts";
import { isSurvivor, type ManagerProbe, type Membership, type RaftPosition } from "./plan.ts";
import { promotedWorkers } from "./promoted.ts";

/** How long a machine may take to answer before it counts as hanging, and may be restarted: some are only busy. */
const silentMs = 60_000;
/** What a connection to a machine that is off or hangs ends with. Any other error has an answer behind it, or a fault of ours. */
const silence = ["timeout", "ssh.unreachable", "ssh.closed", "ssh.deadline"] as const;
/** How many machines are asked at a time. */
const atOnce = 16;

/** The managers of a swarm without a leader: those that the answering ones list, else those of the file and its promoted workers. */
export async function inspectManagers(
  context: LiveCluster,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<readonly ManagerProbe[]> {
  const ofFile = context.spec.machines.filter(({ role }) => role === "manager").map(({ name }) => name);
  const first = await inspectAll(context, machines, ofFile, signal);
  const promoted = first.some(mayTellOfOthers) ? [] : await promotedWorkers(context, machines, signal);
  const named = [...ofFile, ...promoted];
  const probes = [...first, ...(await inspectAll(context, machines, promoted, signal))];
  const listed = new Set(probes.flatMap(({ swarm }) => (swarm?.isManager ? swarm.managers.map(hostIn) : [])));
  if (listed.size === 0)
    return probes.some(({ isExpired }) => isExpired) ? await withLogs(context, probes, signal) : probes;
  const at = [...machines.values()].filter((machine) => addressesOf(machine).some((address) => listed.has(address)));
  const others = at.map(({ name }) => name).filter((name) => !named.includes(name));
  const known = [...probes, ...(await inspectAll(context, machines, others, signal))];
  const members = known.filter(({ name }) => at.some((machine) => machine.name === name));
  const taken = new Set(at.flatMap(addressesOf));
  const rest = known.filter((one) => !members.includes(one));
  // The address of a machine that is gone is known to nobody: it counts as that of a missing manager.
  const unknown = [...listed].filter((address) => !taken.has(address));
  return await withLogs(
    context,
    [...members, ...unknown.map((address, index) => rest[index] ?? unmanaged(address))],
    signal,
  );
}

/** Whether a manager knows who the others are, or will once it is started. One that lets nobody in ends the recovery anyway. */
function mayTellOfOthers(probe: ManagerProbe): boolean {
  return isSurvivor(probe) || probe.machine?.state.kind === "stopped" || probe.refusal !== undefined;
}

async function inspectAll(
  context: LiveCluster,
  machines: ReadonlyMap<string, Machine>,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly ManagerProbe[]> {
  const seen = await mapBounded(names, atOnce, (name) => inspectOne(context, name, machines.get(name), signal));
  signal.throwIfAborted();
  return seen.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
}

async function inspectOne(
  context: LiveCluster,
  name: string,
  machine: Machine | undefined,
  signal: AbortSignal,
): Promise<ManagerProbe> {
  const hasPower = machine !== undefined && (await hasPowerSwitch(context, machine));
  const wasRestarted = restartFailed(context.journal.state, name);
  const probe = { name, machine, isUnmanaged: false, hasPower, wasRestarted, answers: false, swarm: undefined };
  if (machine?.state.kind === "failed" && isBeltError(machine.state.error, "ssh.auth-refused"))
    return { ...probe, refusal: machine.state.reason };
  if (machine?.state.kind !== "running") return probe;
  const { clock } = context.deps;
  const deadline = { ms: silentMs, what: `${name} did not answer` };
  let refusal: string | undefined;
  const within = <T>(ask: (inner: AbortSignal) => Promise<T>): Promise<T | undefined> =>
    withProgress(context.deps, deadline, signal, () => withDeadline(deadline, clock, signal, ask)).catch((error) => {
      signal.throwIfAborted();
      if (!isBeltError(error, ...silence)) refusal = messageOf(error);
      return undefined;
    });
  if (!(await within((inner) => context.sessions.connect(machine, silentMs, inner)))) return { ...probe, refusal };
  const info = await within(async (inner) => readMembership(await reach(context, machine, inner, silentMs), inner));
  if (info) {
    // Its disk is asked: a locked engine does not know yet, and one that an interrupted recovery restarted is in no swarm.
    const isExpired =
      !info.swarm.isManager && (await within((inner) => expiredAs(context, machine, inner))) === "manager";
    return { ...probe, answers: true, swarm: info.swarm, isExpired };
  }
  const last = await within(async (inner) =>
    readLastLog(await context.sessions.connect(machine, silentMs, inner), inner),
  );
  return { ...probe, answers: true, damage: last?.isAboutSwarm ? last.text : undefined };
}

/**
 * An engine's place in the swarm, and its data folder. A manager is not sent `GET /info`: if its leader has just died, it waits 20 s
 * for it, and cannot be started alone until then. It keeps the same list of managers on its disk.
 */
export async function readMembership(
  { connection, engine }: Session,
  signal: AbortSignal,
): Promise<{ readonly swarm: Membership; readonly rootFolder: string }> {
  if (await engine.swarm.isActiveManager?.(signal)) {
    const { managers, rootFolder } = await readKnownManagers(connection, signal);
    const swarm = { state: "active", isManager: true, error: "", managers } as const;
    if (managers.length > 0) return { swarm, rootFolder };
  }
  const { swarm, rootFolder = usualRoot } = await engine.info(signal);
  return { swarm, rootFolder };
}

/** Adds the ends of the managers' logs: there may be a choice among them, and an engine also runs without any log. */
async function withLogs(
  context: LiveCluster,
  managers: readonly ManagerProbe[],
  signal: AbortSignal,
): Promise<readonly ManagerProbe[]> {
  return await Promise.all(
    managers.map(async (one) => {
      if (!one.machine || !(isSurvivor(one) || one.isExpired)) return one;
      const connection = await context.sessions.connect(one.machine, answerDeadlineMs, signal);
      return { ...one, log: await readRaftPosition(connection, signal) };
    }),
  );
}

function unmanaged(address: string): ManagerProbe {
  return { name: address, machine: undefined, isUnmanaged: true, hasPower: false, answers: false, swarm: undefined };
}

function addressesOf({ privateAddress, publicAddress }: Machine): readonly string[] {
  return [privateAddress, publicAddress].flatMap((address) => address ?? []);
}

/** How many entries at the end of a log its manager may not know to be agreed on. */
const unagreed = 5;

/**
 * The managers of a swarm without a leader, of which those with a damaged state no longer count as survivors. Intact states differ by what one has seen and
 * another has not, but by no more objects than their logs differ in entries.
 */
export async function withDamage(
  context: EngineContext & Pick<ClusterContext, "unlockKeys">,
  managers: readonly ManagerProbe[],
  signal: AbortSignal,
): Promise<readonly ManagerProbe[]> {
  const there = managers
    .filter(isSurvivor)
    .flatMap(({ machine, log }) => (machine ? [{ machine, index: log?.index ?? Number.NaN }] : []));
  const machines = there.map(({ machine }) => machine);
  if (there.length < 2 || (await haveSameSnapshot(context, machines, signal))) return managers;
  const loading = { unlockKeys: await context.unlockKeys.read(), clock: context.deps.clock };
  const tried = await Promise.allSettled(
    there.map(async ({ machine, index }) => {
      const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
      return { name: machine.name, index, ...(await loadState(connection, loading, signal)) };
    }),
  );
  signal.throwIfAborted();
  const states = tried.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const loaded = states.filter((one) => "items" in one);
  const found = states.flatMap((one): (readonly [string, string])[] => {
    if ("fault" in one) return loaded.length > 0 ? [[one.name, `it does not load (${one.fault})`]] : [];
    return loaded.flatMap(({ name, index, items }) => {
      const lacks = without(items, one.items);
      const isDamaged = items.length - one.items.length > Math.abs(index - one.index) + unagreed;
      return isDamaged ? [[one.name, `it lacks ${countsText(countsOf(lacks))} that ${name} has`] as const] : [];
    });
  });
  const damages = new Map(found);
  return managers.map((one) =>
    damages.has(one.name) ? { ...one, swarm: undefined, damage: damages.get(one.name) } : one,
  );
}

/** How the script ends if there is no log. */
const noLog = 44;

/** The newest file of a manager's log. Most of it is zeros, which take no space when compressed. */
const script = `${findRoot}
newest=$(ls "$root"/swarm/raft/wal-v3-encrypted/*.wal 2>/dev/null | tail -n 1)
[ -n "$newest" ] || exit ${noLog}
gzip -1c "$newest"`;

/**
 * Reads how far the log on a manager's disk reaches, while its engine runs. The entries are encrypted, but not their positions.
 *
 * @returns zeros if it has no log, `undefined` for one in an unknown format.
 */
export async function readRaftPosition(connection: Connection, signal: AbortSignal): Promise<RaftPosition | undefined> {
  const chunks: Buffer[] = [];
  const onStdout = (chunk: Buffer): void => void chunks.push(chunk);
  const { code } = await connection.exec(["sh", "-c", script], { sudo: true, collect: false, onStdout, signal });
  if (code === noLog) return { term: 0, index: 0 };
  return code === 0 ? lastPosition(gunzipSync(Buffer.concat(chunks), { maxOutputLength: 2 ** 28 })) : undefined;
}

/** The type of a record with an entry of the log. Source: etcd, server/storage/wal. */
const entryType = 2;

/**
 * The position of the last entry in a file of the write-ahead log: records with their length before them, in steps of 8 bytes. The
 * rest of the file is zeros.
 */
export function lastPosition(file: Buffer): RaftPosition | undefined {
  let last: RaftPosition | undefined;
  for (let at = 0; at + 8 <= file.length;) {
    const length = file.readUIntLE(at, 6);
    const padding = file.readUInt8(at + 7) & 0x07;
    if (length === 0 || at + 8 + length > file.length) break;
    const record = fieldsOf(file.subarray(at + 8, at + 8 + length));
    const entry =
      record.numbers.get(1) === entryType ? fieldsOf(record.bytes.get(3)?.[0] ?? Buffer.alloc(0)) : undefined;
    if (entry) last = { term: entry.numbers.get(2) ?? 0, index: entry.numbers.get(3) ?? 0 };
    at += 8 + length + padding;
  }
  return last;
}
