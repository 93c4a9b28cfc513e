import { lstat, mkdtemp, readdir, realpath, rename, rm, stat } from "node:fs/promises";
import path from "node:path";
import { type CreateOptions, create, extract as extractTar, type ReadEntry } from "tar/raw";
import { BeltError, hasErrno, messageOf } from "../errors.ts";
import { guardWrite } from "../read-only.ts";
import { diskFault, onDisk } from "./disk-faults.ts";
import { readTar } from "./read-tar.ts";

/** What a path on this host is, after links; `undefined` if there is nothing. */
export async function kindOf(file: string): Promise<"file" | "folder" | "other" | undefined> {
  const found = await onDisk("read", file, () => stat(file).catch(unlessMissing));
  return found && (found.isDirectory() ? "folder" : found.isFile() ? "file" : "other");
}

/** A tar archive of a file or folder, which is called `root` in it. Links stay links; owners, sockets, pipes and devices are left out. */
export async function* packArchive(source: string, root: string): AsyncGenerator<Uint8Array> {
  try {
    const real = await realpath(source);
    const isFolder = (await kindOf(real)) === "folder";
    const filter: CreateOptions["filter"] = (_, found) =>
      "isFile" in found && (found.isFile() || found.isDirectory() || found.isSymbolicLink());
    const common = { filter, portable: true, strict: true, maxReadSize: 1024 ** 2 };
    const naming: Pick<CreateOptions, "cwd" | "prefix" | "onWriteEntry"> = isFolder
      ? { cwd: real, prefix: root }
      : { cwd: path.dirname(real), onWriteEntry: (entry) => Object.assign(entry, { path: root }) };
    // Without the dot, a name that begins with @ would mean the entries of that archive.
    yield* create({ ...common, ...naming }, [isFolder ? "." : `./${path.basename(real)}`]);
  } catch (error) {
    const file = error instanceof Error && "path" in error ? String(error.path) : source;
    const fault = diskFault("read", file, error);
    throw fault === error ? new BeltError("disk.refused", `cannot read ${file}: ${messageOf(error)}`) : fault;
  }
}

/**
 * Unpacks an archive that nobody vouches for, whose one file or folder is called `root`, as `target`. It is unpacked beside the target
 * first, so a broken archive changes nothing. A folder is merged into an existing one, through no link. Owners and set-id bits are
 * dropped.
 *
 * @returns what was left out: devices, pipes, and links that lead out of `root`.
 * @throws BeltError `engine.unfit` for an archive that is damaged or has anything outside of `root`; `disk.*`.
 */
export async function unpackArchive(
  chunks: AsyncIterable<Uint8Array>,
  { root, target: named }: { readonly root: string; readonly target: string },
): Promise<readonly string[]> {
  // In the target if that is a folder: its parent may be read-only, or on another disk.
  const isFolder = (await kindOf(named)) === "folder";
  const parent = isFolder ? named : path.dirname(named);
  if ((await kindOf(parent)) !== "folder")
    throw new BeltError("usage.invalid", `there is no folder ${parent}`, {
      reason: "missing-file",
      hint: "Create it first.",
    });
  guardWrite(named);
  const staging = await onDisk("write", named, () => mkdtemp(path.join(parent, ".belt-cp-")));
  try {
    return await onDisk("write", named, async () => {
      const skipped = await extract(chunks, root, staging);
      const target = isFolder ? await realpath(named) : named;
      for (const [from, to] of await moves(path.join(staging, root), target)) await rename(from, to);
      return skipped;
    });
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

async function extract(chunks: AsyncIterable<Uint8Array>, root: string, folder: string): Promise<readonly string[]> {
  const skipped: string[] = [];
  const files = new Set<string>();
  const filter = (name: string, entry: ReadEntry): boolean => {
    const isHardLink = entry.type === "Link";
    if (!isBelow(root, name) || (isHardLink && !isBelow(root, entry.linkpath ?? "")))
      throw new Error(`${name} is outside of ${root}`);
    const isPlain = ["File", "OldFile", "Directory"].includes(entry.type);
    // A hard link to a symbolic one is a second symbolic link, in another place.
    const isKept = isHardLink
      ? files.has(entry.linkpath ?? "")
      : isPlain || (entry.type === "SymbolicLink" && staysInside(name, entry.linkpath ?? "/"));
    if (isPlain) files.add(name);
    else files.delete(name);
    if (!isKept) skipped.push(name);
    return isKept;
  };
  const options = { cwd: folder, strict: true, preserveOwner: false, filter };
  await readTar(chunks, (input) => extractTar({ ...options, input }), refusal);
  if (await lstat(path.join(folder, root)).catch(unlessMissing)) return skipped;
  throw refusal(new Error(`it has no file or folder ${root}`));
}

function refusal(cause: unknown): unknown {
  if (hasErrno(cause, "ENOSPC", "EDQUOT", "EIO", "ENAMETOOLONG")) return cause;
  const what = `belt refused to unpack the received archive, so nothing was copied: ${messageOf(cause)}`;
  return new BeltError("engine.unfit", what, { cause });
}

function partsOf(name: string): readonly string[] {
  return name.split("/").filter((part) => part !== "" && part !== ".");
}

function isBelow(root: string, name: string): boolean {
  const parts = partsOf(name);
  return !name.startsWith("/") && parts[0] === root && !parts.includes("..");
}

/** A `..` counts only at the start: after a name, which may be a link itself, it could lead anywhere. */
function staysInside(name: string, link: string): boolean {
  const parts = partsOf(link);
  const ups = parts.lastIndexOf("..") + 1;
  return !link.startsWith("/") && parts.slice(0, ups).every((part) => part === "..") && ups <= partsOf(name).length - 2;
}

/** The renames that put a file or folder in its place. @throws BeltError `disk.refused` if a folder and something else collide. */
async function moves(from: string, to: string): Promise<readonly (readonly [from: string, to: string])[]> {
  const [source, there] = await Promise.all([lstat(from), lstat(to).catch(unlessMissing)]);
  if (!there || !(source.isDirectory() || there.isDirectory())) return [[from, to]];
  if (source.isDirectory() !== there.isDirectory()) {
    const [is, comes] = there.isDirectory() ? ["a folder", "a file"] : ["not a folder", "a folder"];
    throw new BeltError(
      "disk.refused",
      `${to} is ${is}, but the copy would put ${comes} at that path; nothing was copied`,
      {
        hint: `Move ${to} away, or copy to another destination.`,
      },
    );
  }
  const names = await readdir(from);
  return (await Promise.all(names.map((name) => moves(path.join(from, name), path.join(to, name))))).flat();
}

function unlessMissing(error: unknown): undefined {
  if (!hasErrno(error, "ENOENT", "ENOTDIR")) throw error;
}
