import { gunzipSync } from "node:zlib";
import { findRoot } from "../../core/hosts/swarm-state.ts";
import type { Connection } from "../../ssh/connection.ts";
import { fieldsOf } from "../../util/text/protobuf.ts";
import type { RaftPosition } from "./plan.ts";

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
  for (let at = 0; at + 8 <= file.length; ) {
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
