import { randomBytes } from "node:crypto";
import { removePath, sizeOf, writeFileAtomic } from "../../util/fs/files.ts";
import type { ClusterFolder } from "../home/home.ts";

/** Space for a lock, the providers' small files, and the journal's lines about each machine to remove. */
const bytesFor = (machineCount: number): number => 64 * 1024 + 512 * machineCount;

/**
 * Reserves disk space for `down`, which writes to its journal before each call, as every command does, and must work even if the
 * disk is full. If reserving fails now, a later command tries again.
 */
export async function keepReserve({ reserve }: ClusterFolder, machineCount: number): Promise<void> {
  const bytes = bytesFor(machineCount);
  if (((await sizeOf(reserve)) ?? 0) >= bytes) return;
  // Random data, so that compressing file systems reserve the space too.
  await writeFileAtomic(reserve, randomBytes(bytes), 0o600).catch(() => {});
}

/** Frees the reserved space. */
export async function freeReserve({ reserve }: ClusterFolder): Promise<void> {
  await removePath(reserve);
}
