import type { Connection, ExecOptions } from "../../ssh/connection.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { Engine } from "../../swarm/engine.ts";
import { inventoryOf, type SwarmItem } from "../../swarm/inventory.ts";
import { openRaftRecord } from "../../swarm/node-key.ts";
import type { Clock } from "../../util/async/clock.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { unguarded } from "../../util/read-only.ts";
import type { Secret } from "../../util/secret.ts";
import { bytesAt, fieldsOf } from "../../util/text/protobuf.ts";
import { startThrowaway } from "./second-engine.ts";
import { field, mustRunScript } from "./steps/script.ts";
import { findRoot, openNodeKey } from "./swarm-state.ts";

/** What an engine found in a manager's state, or why it could not load it. */
export type Loaded = { readonly items: readonly SwarmItem[] } | { readonly fault: string };

/** The state to load. */
export interface Loading {
  /** A copy from `readSwarmState`. Without it, the state of the machine's own manager, whose engine is not paused for that. */
  readonly archive?: Uint8Array | undefined;
  readonly unlockKeys: readonly Secret[];
  readonly clock: Clock;
}

const parts = "swarm/certificates swarm/raft";
const unpack = `tar -C "$1" --keep-directory-symlink -xf - ${parts}`;

/** A log that is copied while it grows ends early at worst, as after a power cut. */
const copyOwn = `${findRoot}
tar -C "$root" --exclude '*.tmp' -cSf - ${parts} | ${unpack}`;

/** Freezes a throwaway engine, and prints its state. A write that has begun gets a moment to end. */
const pack = `systemctl kill -s STOP "$(basename "\${1%/*}")" && sleep 0.3 && tar -C "$1" --exclude '*.tmp' -czhSf - ${parts}`;

const keyFile = '"$1/swarm/certificates/swarm-node.key"';

/** Asks for a new key for the log, for which the engine writes a snapshot as soon as it has read the whole log. */
const requestSnapshot = `sed -i '1a raft-dek-needs-rotation: true' ${keyFile}`;

/** Prints the key on one line, and then that snapshot. */
const awaitSnapshot = `while grep -qs -e raft-dek-needs-rotation -e raft-dek-pending ${keyFile}; do sleep 0.05; done
base64 -w0 ${keyFile} && echo && cat "$(ls "$1"/swarm/raft/snap-v3-encrypted/*.snap | tail -n 1)"`;

/** The engine has no other address. */
const loopback = { advertiseAddress: "127.0.0.1", dataPathAddress: "127.0.0.1", listenAddress: "127.0.0.1:2377" };

/**
 * Starts a swarm from a manager's state in a throwaway engine, as a restore would, and lists what it holds.
 *
 * The API answers only once the engine has elected itself, which takes 10 to 20 seconds if it had more than 64 KiB of log to replay. So
 * the engine is also made to write all that it has loaded as a new snapshot, and whichever comes first is taken.
 *
 * @throws BeltError `ssh.*` if the machine cannot run such an engine; `swarm.locked` if no key fits.
 */
export function loadState(connection: Connection, loading: Loading, signal: AbortSignal): Promise<Loaded> {
  return unguarded(() => loadInThrowaway(connection, loading, signal)); // the plan of a recovery needs it
}

/**
 * Changes a copy of a manager's state in a throwaway engine, where no task can start. `change` tells whether it has changed anything,
 * and must be quick: after half a minute, the swarm gives up its workers' tasks.
 *
 * @returns the new copy, if there is a change.
 * @throws BeltError `ssh.*`, `engine.*`, `swarm.locked`
 */
export async function editState(
  connection: Connection,
  loading: Loading,
  change: (engine: Engine) => Promise<boolean>,
  signal: AbortSignal,
): Promise<Buffer | undefined> {
  await using throwaway = await startThrowaway(connection, loading.clock, signal);
  const { engine, rootFolder } = throwaway;
  const run = await unpackInto(connection, rootFolder, loading, signal);
  await engine.swarm.startAlone({ ...loopback, autolock: loading.unlockKeys.length > 0 }, signal);
  if (!(await change(engine))) return undefined;
  // The log says that an entry is committed only with the next one, and a swarm that is started alone drops all others.
  await despiteConflicts(async () => {
    const { labels, version } = await engine.swarm.inspect(signal);
    await engine.swarm.setLabels(labels, version, signal);
  });
  const chunks: Buffer[] = [];
  const { code } = await run(pack, { collect: false, onStdout: (chunk) => void chunks.push(chunk) });
  if (code === 0) return Buffer.concat(chunks);
  throw new BeltError("ssh.command-failed", `${connection.name}: cannot copy the changed state of the swarm`);
}

/** Runs a script with a throwaway engine's data folder as `$1`. */
type Run = (text: string, options: Partial<ExecOptions>) => ReturnType<Connection["exec"]>;

async function unpackInto(
  connection: Connection,
  rootFolder: string,
  { archive, unlockKeys }: Loading,
  signal: AbortSignal,
): Promise<Run> {
  const run: Run = (text, options) =>
    connection.exec(["sh", "-c", text, "belt-load", rootFolder], {
      sudo: true,
      deadlineMs: 600_000,
      signal,
      ...options,
    });
  // Through a pipe: the archive has the key of its own files, and must not be on the disk.
  const { code, stderr } = await (archive ? run(`gzip -dc | ${unpack}`, { stdin: archive }) : run(copyOwn, {}));
  if (code !== 0)
    throw new BeltError("ssh.command-failed", `${connection.name}: cannot unpack the swarm's state: ${stderr.trim()}`);
  if (unlockKeys.length > 0) await openNodeKey(connection, { rootFolder, unlockKeys }, signal);
  return run;
}

async function loadInThrowaway(connection: Connection, loading: Loading, signal: AbortSignal): Promise<Loaded> {
  await using throwaway = await startThrowaway(connection, loading.clock, signal);
  const { engine, rootFolder } = throwaway;
  const run = await unpackInto(connection, rootFolder, loading, signal);
  // An engine that fails before this says nothing about the state.
  await Promise.all([
    engine.version(signal),
    mustRunScript(connection, { title: "ask for a snapshot", text: requestSnapshot, args: [rootFolder] }, signal),
  ]);
  const listed = startAndList(engine, signal);
  const written = async (): Promise<Loaded> => {
    const chunks: Buffer[] = [];
    await run(awaitSnapshot, { collect: false, onStdout: (chunk) => void chunks.push(chunk) });
    const output = Buffer.concat(chunks);
    const end = output.indexOf("\n");
    const key = Buffer.from(output.toString("latin1", 0, end), "base64").toString();
    const items = await itemsInSnapshot(output.subarray(end + 1), key);
    return items ? { items } : await listed;
  };
  return await Promise.race([listed, written()]);
}

async function startAndList(engine: Engine, signal: AbortSignal): Promise<Loaded> {
  try {
    await engine.swarm.startAlone({ ...loopback, autolock: false }, signal);
    return { items: await inventoryOf(engine, signal) };
  } catch (error) {
    if (signal.aborted || !isBeltError(error) || error.code.startsWith("ssh.")) throw error;
    return { fault: error.message.replace(`${engine.name}: `, "").replace(/^the engine refused [^:]*: /, "") };
  }
}

/** A manager's newest snapshot. Its name has the position in the log; empty if there is none. */
export interface Snapshot {
  readonly name: string;
  readonly bytes: number;
}

/** @throws BeltError `ssh.*` */
export async function newestSnapshot(connection: Connection, signal: AbortSignal): Promise<Snapshot> {
  const text = `${findRoot}
cd "$root/swarm/raft/snap-v3-encrypted" 2>/dev/null || exit 0
say snapshot "$(stat -c '%n %s' -- *.snap 2>/dev/null | tail -n 1)"`;
  const found = await mustRunScript(
    connection,
    { title: "look at the swarm's snapshot", readOnly: true, text },
    signal,
  );
  const [name = "", bytes = 0] = field(found, "snapshot").split(" ");
  return { name, bytes: Number(bytes) };
}

/** Where each kind is in a snapshot's store, and the path to its name. Source: swarmkit, api/snapshot.proto and api/objects.proto. */
const stored = [
  { kind: "service", field: 2, name: [3, 1, 1] },
  { kind: "secret", field: 6, name: [3, 1, 1] },
  { kind: "config", field: 9, name: [3, 1, 1] },
  { kind: "network", field: 3, name: [3, 1, 1] },
  { kind: "node", field: 1, name: [4, 1] },
] as const;

/**
 * What a manager's snapshot file holds, as the engine's API would list it.
 *
 * @param nodeKey the file `swarm-node.key`, not locked.
 * @returns `undefined` if that does not open it.
 */
export async function itemsInSnapshot(file: Buffer, nodeKey: string): Promise<readonly SwarmItem[] | undefined> {
  const snapshot = await openRaftRecord(nodeKey, bytesAt(file, 2, 1));
  if (!snapshot) return undefined;
  const store = fieldsOf(bytesAt(snapshot, 3)).bytes;
  return stored.flatMap(({ kind, field, name: path }) =>
    (store.get(field) ?? []).flatMap((object) => {
      const name = bytesAt(object, ...path).toString();
      // The API hides the networks that every engine has, and services that run plug-ins.
      if (kind === "network" && (name === "bridge" || name === "host")) return [];
      if (kind === "service" && bytesAt(object, 3, 2, 10).length > 0) return [];
      return [{ kind, id: bytesAt(object, 1).toString(), name }];
    }),
  );
}
