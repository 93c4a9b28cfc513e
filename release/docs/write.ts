/** Writes the generated pages from the program, its schemas and its types: `npm run docs`. */
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { referencePages } from "./reference.ts";

const root = path.resolve(import.meta.dirname, "../..");
for (const [file, text] of await referencePages()) await writeFile(path.join(root, file), text);
