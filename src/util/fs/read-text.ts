import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { BeltError } from "../errors.ts";
import { BoundedBytes } from "../text/bounded-bytes.ts";
import type { Decode } from "../text/decode.ts";

/** Far larger than any file that belt reads completely, except journals. */
const usualMost = 64 * 2 ** 20;

/**
 * The text of a file with at most this many bytes. A file that someone else wrote, or that a link points to, may be endless. File
 * system errors are passed on unchanged.
 *
 * @param decode for a file that a person saved; belt's own files and the kernel's are UTF-8.
 * @throws BeltError `disk.refused` for a larger file.
 */
export async function readText(file: string, mostBytes?: number, decode?: Decode): Promise<string> {
  const bytes = await readBytes(file, mostBytes);
  return decode ? decode(bytes, file) : bytes.toString();
}

/** {@link readText}, without decoding. @throws BeltError `disk.refused` */
export async function readBytes(file: string, mostBytes = usualMost): Promise<Buffer> {
  await using handle = await openToRead(file);
  const { size } = await handle.stat();
  const bytes = size > mostBytes ? undefined : await (size > 0 ? handle.readFile() : readUnsized(handle, mostBytes));
  if (bytes !== undefined) return bytes;
  throw new BeltError(
    "disk.refused",
    `${file} is larger than ${Math.floor(mostBytes / 2 ** 20)} MiB, which is too large to read`,
    {
      hint: `Check that this is the right file: ls -lL ${file}`,
    },
  );
}

/**
 * Opens a file without waiting for someone to write to it. Pipes that a shell opened for us, as for `<(command)`, are read as files.
 *
 * @throws BeltError `disk.refused` for other pipes: opening one waits for ever if nobody writes, and cannot be interrupted.
 */
async function openToRead(file: string): Promise<FileHandle> {
  const handle = await open(file, constants.O_RDONLY | constants.O_NONBLOCK);
  if (!(await handle.stat()).isFIFO()) return handle;
  await handle.close();
  if (/^\/dev\/stdin$|^\/(?:dev|proc\/\w+)\/fd\//.test(file)) return await open(file, "r");
  throw new BeltError("disk.refused", `${file} is a pipe, not a file`, {
    hint: `Check that this is the right file: ls -lL ${file}`,
  });
}

/** Reads files that do not report their size: pipes, devices and kernel files, some of which never end. */
async function readUnsized(handle: FileHandle, mostBytes: number): Promise<Buffer | undefined> {
  const bytes = new BoundedBytes(mostBytes);
  for (;;) {
    const { bytesRead, buffer } = await handle.read(Buffer.alloc(2 ** 16));
    if (bytesRead === 0) return bytes.toBuffer();
    if (!bytes.push(buffer.subarray(0, bytesRead))) return undefined;
  }
}
