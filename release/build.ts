/** Builds the package into `dist`, unless that was built from these same sources. */
import { execFileSync } from "node:child_process";
import { chmodSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { refresh } from "./refresh.ts";

const root = path.resolve(import.meta.dirname, "..");

/** All that the build depends on. The hidden lockfile tells which packages are installed. */
const sources = [
  "src/**/*.ts",
  "page/*",
  "release/*.ts",
  "templates/**/*.yml",
  "{package,tsconfig,tsconfig.build}.json",
  "LICENSE",
  "node_modules/.package-lock.json",
];

/** Writes the types, and the program and the library with all that they need: few files load in half the time of many. */
async function build(folder: string): Promise<void> {
  const tsc = path.join(root, "node_modules/typescript/bin/tsc");
  execFileSync(process.execPath, [tsc, "-p", "tsconfig.build.json", "--outDir", folder], {
    cwd: root,
    stdio: "inherit",
  });
  dropPrivateTypes(folder);
  const { bundle } = await import("./bundle.ts");
  const { files, papers } = await bundle({ withLibrary: true });
  for (const [name, text] of [...files, ...papers]) {
    mkdirSync(path.dirname(path.join(folder, name)), { recursive: true });
    writeFileSync(path.join(folder, name), text);
  }
  writeFileSync(path.join(folder, "package.json"), '{ "type": "commonjs" }\n');
  chmodSync(path.join(folder, "bin.js"), 0o755);
}

/** Removes the declarations that no export of the package leads to: most are of its insides. */
function dropPrivateTypes(folder: string): void {
  const reached = new Set(["index.d.ts", path.join("conformance", "index.d.ts")]);
  for (const file of reached)
    for (const [, target] of readFileSync(path.join(folder, file), "utf8").matchAll(
      /(?:from |import[ (])"(\.[^"]+)\.[jt]s"/g,
    ))
      reached.add(path.join(path.dirname(file), `${target}.d.ts`));
  for (const file of globSync("**/*.d.ts", { cwd: folder })) if (!reached.has(file)) rmSync(path.join(folder, file));
}

await refresh(root, sources, build);
