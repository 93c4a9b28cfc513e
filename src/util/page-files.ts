/** The files of `belt ui`, built from `page/`. Bundles build nothing: `release/bundle.ts` puts in place of this module what it exports. */
import { readFileSync } from "node:fs";
import path from "node:path";
import { build } from "rolldown";

const folder = path.resolve(import.meta.dirname, "../../page");
const read = (file: string): string => readFileSync(path.join(folder, file), "utf8");

const {
  output: [script],
} = await build({
  cwd: folder,
  input: "main.tsx",
  platform: "browser",
  write: false,
  output: { format: "iife", minify: true, comments: false },
});

/** The type and the text of each file, by its path on the server. */
export const pageFiles: Readonly<Record<string, { readonly type: string; readonly text: string }>> = {
  "/": { type: "text/html", text: read("index.html") },
  "/page.css": { type: "text/css", text: read("page.css") },
  "/page.js": { type: "text/javascript", text: script.code },
  "/icon.svg": { type: "image/svg+xml", text: read("icon.svg") },
};

/** The modules in the script, for the list of licenses. */
export const pageModules: readonly string[] = script.moduleIds;
