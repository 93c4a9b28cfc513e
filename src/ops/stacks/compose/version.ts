import { placesIn, type Source } from "./sources.ts";

/** The file with the newest version that the client 20.10 knows, unless it names one: that client assumes 1.0. */
export async function withVersion(file: Source): Promise<Source> {
  const root = (await placesIn(file))?.root;
  if (root?.kind !== "map" || root.entries.some(({ key }) => key === "version")) return file;
  const [{ text = "" }, [start = 0]] = [file, root.range];
  const isFlow = text[start] === "{";
  const before = text.slice(0, isFlow ? start + 1 : start);
  const separator = isFlow ? ", " : `\n${" ".repeat(before.length - before.lastIndexOf("\n") - 1)}`;
  return { ...file, text: `${before}version: "3.9"${separator}${text.slice(before.length)}`, isEdited: true };
}
