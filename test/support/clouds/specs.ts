import { existsSync } from "node:fs";
import path from "node:path";

/** The official documents of the clouds' APIs, which are not part of the project: where they are looked for. */
const folder = process.env["BELT_API_SPECS"];

const noFolder = "needs the clouds' API descriptions: set BELT_API_SPECS to their folder";

/** Whether a test was skipped because this clone has no descriptions at all. An incomplete folder is no such excuse. */
export function isSkipWithoutSpecs(note: string): boolean {
  return !folder && note === noFolder;
}

/** An official document, or why it cannot be read here. */
export type Spec =
  { readonly kind: "there"; readonly file: string } | { readonly kind: "missing"; readonly why: string };

/** Looks for a document by its name. */
export function findSpec(name: string): Spec {
  if (!folder) return { kind: "missing", why: noFolder };
  const file = path.resolve(folder, name);
  if (existsSync(file)) return { kind: "there", file };
  return { kind: "missing", why: `${name} is missing from ${folder} (BELT_API_SPECS)` };
}
