import { parseAllDocuments } from "yaml";

/** The value of a YAML document, or the first of several, JSON included, with none of its tags obeyed; `undefined` for what is neither. */
export function parsePlainYaml(text: string): unknown {
  try {
    const [document] = parseAllDocuments(text, { schema: "core", uniqueKeys: false });
    return document?.errors.length === 0 ? document.toJS({ maxAliasCount: 100 }) : undefined;
  } catch {
    return undefined;
  }
}
