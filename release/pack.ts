/** `npm pack` into a folder that need not exist: `node release/pack.ts [FOLDER]` prints the path of the tarball. */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import path from "node:path";

const root = path.resolve(import.meta.dirname, "..");
const folder = path.resolve(process.argv[2] ?? root);

mkdirSync(folder, { recursive: true });
const printed = execFileSync("npm", ["pack", "--loglevel=error", "--pack-destination", folder], {
  cwd: root,
  encoding: "utf8",
});
console.log(path.join(folder, printed.trim().split("\n").at(-1) ?? ""));
