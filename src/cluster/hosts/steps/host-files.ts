import { createHash } from "node:crypto";
import type { Connection } from "../../../ssh/connection.ts";
import type { HostFile } from "../../spec/host-settings.ts";
import { stageFunctions, writeLines } from "./file-scripts.ts";
import { mustRunScript } from "./script.ts";

/** The files of the cluster file that a host lacks, or that differ there in their content, mode or owner. */
export async function differingFiles(
  connection: Connection,
  files: readonly HostFile[],
  signal: AbortSignal,
): Promise<readonly HostFile[]> {
  if (files.length === 0) return [];
  const script = {
    title: "look at the files of the cluster file",
    text: lookScript,
    args: files.map(({ path }) => path),
  };
  const found = new Set((await mustRunScript(connection, script, signal)).get("file"));
  const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex");
  return files.filter(({ path, content, mode }) => !found.has(`${digestOf(content.reveal())} ${mode} ${path}`));
}

const lookScript = `
for file in "$@"; do
  [ ! -f "$file" ] || [ ! -O "$file" ] || say file "$(sha256sum <"$file" | cut -d ' ' -f 1) $(stat -Lc %a "$file") $file"
done`;

/** Writes files on a host, each at once. Their content is sent over stdin. */
export async function writeHostFiles(
  connection: Connection,
  files: readonly HostFile[],
  signal: AbortSignal,
): Promise<void> {
  if (files.length === 0) return;
  const lines = files.flatMap(({ path, content, mode }) => writeLines(path, content.reveal(), mode));
  const text = [stageFunctions, ...lines].join("\n");
  await mustRunScript(connection, { title: "write the files of the cluster file", text }, signal);
}
