import path from "node:path";
import { birthOf } from "../../util/fs/file-contents.ts";
import { readTextIfThere, writeFileAtomic } from "../../util/fs/files.ts";
import { namesIn } from "../../util/fs/host-files.ts";
import { isReadOnly } from "../../util/read-only.ts";

/**
 * Whether a `.belt` was written by belt here, or is trusted: its mark contains the folder's creation time, which cannot be known
 * in advance. A clone, a copy or an unpacked archive therefore has no valid mark, while a moved folder does. A folder without
 * clusters is always trusted.
 */
export async function isOurs(folder: string): Promise<boolean> {
  if ((await readTextIfThere(markOf(folder)))?.trim() === (await birthOf(folder))) return true;
  return (await namesIn(folder)).every((name) => name.includes(".")); // as no cluster's name does
}

/** Whether a `.belt` has no mark at all, as those of the first release. */
export async function isUnmarked(folder: string): Promise<boolean> {
  return (await readTextIfThere(markOf(folder))) === undefined;
}

/** Marks a `.belt` as ours, unless it is. */
export async function markAsOurs(folder: string): Promise<void> {
  if (isReadOnly()) return;
  const birth = await birthOf(folder);
  if ((await readTextIfThere(markOf(folder)))?.trim() !== birth)
    await writeFileAtomic(markOf(folder), `${birth}\n`, 0o600);
}

function markOf(folder: string): string {
  return path.join(folder, ".origin");
}
