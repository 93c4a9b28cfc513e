import { Header } from "tar/raw";

/** The size of a tar's blocks, in bytes. */
export const blockBytes = 512;

/** A small file of root's. */
export interface TarFile {
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

/** The header of a file of root's. */
export function header(path: string, size: number, mode = 0o644): Buffer {
  const block = Buffer.alloc(blockBytes);
  new Header({ path, size, type: "File", mode, uid: 0, gid: 0, mtime: new Date(0) }).encode(block);
  return block;
}

/** What fills the last block of a file of this size. */
export function padding(size: number): Buffer {
  return Buffer.alloc((blockBytes - (size % blockBytes)) % blockBytes);
}

/** A whole tar of these files. */
export function tarOf(files: readonly TarFile[]): Buffer {
  const parts = files.flatMap(({ path, text, mode }) => {
    const bytes = Buffer.from(text);
    return [header(path, bytes.length, mode), bytes, padding(bytes.length)];
  });
  return Buffer.concat([...parts, Buffer.alloc(2 * blockBytes)]);
}
