import { execFile } from "node:child_process";
import { cp, glob, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { z } from "zod";
import { repository } from "./repository.ts";

/**
 * Packs what is published, from what `npm run build` has made: `node release/pack.ts [FOLDER]` writes the tarball into the folder
 * and prints its path. All code that belt depends on is in its own files, at the versions of the lockfile.
 */
const root = path.resolve(import.meta.dirname, "..");

const manifest = z.looseObject({ files: z.array(z.string()), dependencies: z.record(z.string(), z.string()) });

/** Where the package comes from: without it, the registry refuses its provenance. */
const home = repository
  ? {
      homepage: `${repository}#readme`,
      repository: { type: "git", url: `git+${repository}.git` },
      bugs: { url: `${repository}/issues` },
    }
  : {};

async function pack(folder: string): Promise<string> {
  const stage = await mkdtemp(path.join(tmpdir(), "beltkit-pack-"));
  try {
    const own = manifest.parse(JSON.parse(await readFile(path.join(root, "package.json"), "utf8")));
    for await (const file of glob(
      own.files.filter((one) => !one.startsWith("!")),
      { cwd: root },
    ))
      await cp(path.join(root, file), path.join(stage, file), { recursive: true });
    // The types of the library refer to those of zod.
    await cp(path.join(root, "node_modules/zod"), path.join(stage, "node_modules/zod"), { recursive: true });
    const { private: _, scripts: __, devDependencies: ___, overrides: ____, allowScripts: _____, ...published } = own;
    const dependencies = { zod: own.dependencies["zod"] };
    const text = JSON.stringify({ ...published, ...home, dependencies, bundleDependencies: ["zod"] }, undefined, 2);
    await writeFile(path.join(stage, "package.json"), `${text}\n`);
    await mkdir(folder, { recursive: true });
    const words = ["pack", "--silent", "--ignore-scripts", "--pack-destination", folder];
    const { stdout } = await promisify(execFile)("npm", words, { cwd: stage });
    return path.join(folder, stdout.trim());
  } finally {
    await rm(stage, { recursive: true, force: true });
  }
}

console.log(await pack(path.resolve(process.argv[2] ?? root)));
