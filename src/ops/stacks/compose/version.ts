import { isMap, parseDocument } from "yaml";
import type { Source } from "./sources.ts";

/** The file with the newest version that a client before 23 knows, unless it names one. Such a client takes none for 1.0. Pure. */
export function withVersion(file: Source): Source {
  const { text = "" } = file;
  const root = parseDocument(text).contents;
  if (!isMap(root) || root.has("version")) return file;
  const at = root.range[0] + (root.flow ? 1 : 0);
  const before = text.slice(0, at);
  const separator = root.flow ? ", " : `\n${/ *$/.exec(before)?.[0]}`;
  return { ...file, text: `${before}version: "3.9"${separator}${text.slice(at)}`, isEdited: true };
}
