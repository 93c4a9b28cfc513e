/**
 * Adds a release to the tests of the promises: `npm run promises:record -- COMMIT [CHECKOUT]`. Without CHECKOUT, a folder with that
 * commit installed and built, it makes one. `--only PART` records one part again.
 */
import { execFileSync } from "node:child_process";
import { mkdir, rm } from "node:fs/promises";
import path from "node:path";
import { parseArgs } from "node:util";
import { temporaryFolder } from "../support/temporary.ts";
import { folderOf, root } from "./releases.ts";
import { session } from "./surface/session.ts";
import { commandLineOf, libraryOf, writeSurface } from "./surface/surface.ts";

const parts: Readonly<Record<string, (checkout: string, folder: string, release: string) => Promise<unknown>>> = {
  examples: (_, folder, release) => extract(`${release}:examples`, folder),
  surface: recordSurface,
  stored: async (checkout, folder) => (await import("./stored/record.ts")).recordStored(checkout, folder),
  plans: async (checkout, folder, release) =>
    (await import("./stored/plans.ts")).recordPlans(checkout, folder, release),
  scripts: async (checkout, _, release) => (await import("./scripts/record.ts")).recordScripts(checkout, release),
};

const { positionals, values } = parseArgs({ allowPositionals: true, options: { only: { type: "string" } } });
const [commit, given, ...others] = positionals;
if (commit === undefined || others.length > 0 || (values.only !== undefined && !Object.hasOwn(parts, values.only))) {
  console.error(`usage: npm run promises:record -- COMMIT [CHECKOUT] [--only ${Object.keys(parts).join("|")}]`);
  process.exit(2);
}

const id = String(git("rev-parse", "--verify", `${commit}^{commit}`)).trim();
const release = id.startsWith(commit) ? commit : id.slice(0, 8);
await using temporary = await temporaryFolder();
const checkout =
  given === undefined ? await install(id, temporary.path) : path.resolve(process.env["INIT_CWD"] ?? "", given);
for (const [name, record] of Object.entries(parts)) {
  if (values.only !== undefined && values.only !== name) continue;
  const folder = path.join(folderOf(release), name);
  // Scripts are written by hand, and only their results are recorded.
  if (name !== "scripts") await rm(folder, { recursive: true, force: true });
  await record(checkout, folder, release);
  console.log(`Recorded ${path.relative(root, folder)}`);
}

function git(...words: readonly string[]): Buffer {
  return execFileSync("git", words, { cwd: root, maxBuffer: 2 ** 30 });
}

/** Writes a tree of the repository into a folder, byte for byte. */
async function extract(tree: string, folder: string): Promise<void> {
  await mkdir(folder, { recursive: true });
  execFileSync("tar", ["-x", "--no-same-owner", "-C", folder], { input: git("archive", tree) });
}

async function install(id: string, folder: string): Promise<string> {
  await extract(id, folder);
  // Without scripts: the release is built and run by this Node.js, and needs no native parts.
  for (const words of [
    ["ci", "--ignore-scripts", "--no-audit", "--no-fund"],
    ["run", "build"],
  ])
    execFileSync("npm", words, { cwd: folder, stdio: "inherit" });
  return folder;
}

async function recordSurface(checkout: string, folder: string): Promise<void> {
  const library = libraryOf(checkout);
  const found = await commandLineOf(checkout, library, session);
  // A step that the release refuses with exit code 2 has changed nothing, and promises nothing.
  const understood = found.session.filter(({ facts }) => !facts.includes("exits 2"));
  await writeSurface(folder, { ...found, library, session: understood });
  const typed = understood.map(({ words }) => `belt ${words.join(" ")} `);
  const withJson = found.commands.flatMap((fact) => /^(.* )prints JSON/.exec(fact)?.[1] ?? []);
  const unseen = withJson.filter((command) => !typed.some((line) => line.startsWith(command)));
  console.log(`The session does not show the JSON of: ${unseen.map((command) => command.trim()).join(", ")}`);
}
