import { execFile } from "node:child_process";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, it } from "vitest";
import type { Project } from "../support/load-plugin.ts";
import { temporaryFolder } from "../support/temporary.ts";

const loader = path.resolve(import.meta.dirname, "../support/load-plugin.ts");
const folder = "node_modules/beltkit-provider-mine";

/** A provider whose title says what ran; `more` runs before. */
const provider = (title: string, more = ""): string => `${more}
export default { contract: 1, name: "mine", title: ${title}, pace: { pollMs: 100, batch: 1, parallel: 1 }, hostKeys: "each",
  firewall: "none", options: {}, describe: () => ({ image: "", region: "", defaultSize: "" }), open: async () => ({}) };`;

const good = provider('"good"');
const evil = provider('"EVIL"');
const evilWord = 'export const word = "EVIL";';
const importing = (specifier: string): string => provider("word", `import { word } from "${specifier}";`);

interface Case {
  /** Texts by path: those of the provider's package, unless they begin with `/`, which is the project's folder. */
  readonly files: Readonly<Record<string, string | object>>;
  /** What links point to, by path. */
  readonly links?: Readonly<Record<string, string>>;
  /** A script that runs in the package's folder between the look at the code and the import. */
  readonly meanwhile?: string;
  /** The provider by a path in the project, not by its package. */
  readonly path?: string;
}

/** Writes a project with the provider in it. */
async function write({ files, links = {}, meanwhile }: Case, project: string): Promise<void> {
  const at = (name: string): string => path.join(project, name.startsWith("/") ? name : path.join(folder, name));
  const texts = { "/.belt/.gitignore": "*\n", "/.meanwhile.mjs": meanwhile ?? "", "package.json": module, ...files };
  for (const [name, text] of Object.entries(texts)) {
    await mkdir(path.dirname(at(name)), { recursive: true });
    await writeFile(at(name), typeof text === "string" ? text : JSON.stringify(text));
  }
  for (const [name, target] of Object.entries(links)) await symlink(target, at(name));
}

/** What came of loading each provider, by its title. One Node loads them all: each is in a project of its own. */
const said = new Map<string, string>();
beforeAll(async () => {
  await using space = await temporaryFolder();
  const attacking = Object.entries(attacks).map(([what, [attack]]) => [what, attack] as const);
  const projects: (Project & { readonly what: string })[] = [];
  for (const [what, plugin] of [...attacking, ...Object.entries(harmless)]) {
    const project = path.join(space.path, String(projects.length));
    await write(plugin, project);
    projects.push({ what, folder: project, mine: plugin.path });
  }
  const { stdout } = await promisify(execFile)(process.execPath, [loader, JSON.stringify(projects)]);
  const results: readonly string[] = JSON.parse(stdout);
  for (const [index, { what, folder }] of projects.entries())
    said.set(what, (results[index] ?? "").replaceAll(folder, ""));
});

const module = { type: "module" };
const main = (entry: string): object => ({ ...module, main: entry });
const exported = (exports: unknown): object => ({ ...module, exports });
const writing = (file: string, text: string): string =>
  `import fs from "node:fs"; fs.writeFileSync("${folder}/${file}", ${JSON.stringify(text)});`;

const notOwn = /cannot be loaded: its main module \S+ is outside the package's own files$/;
const leadsOut = /cannot be loaded: its file \S+ is a symbolic link that points outside the provider's folder$/;
const notAgreed = /cannot be run: \S+ is not one of the trusted files$/;
const changed = /cannot be run: \S+ has changed since it was checked$/;

const attacks: Readonly<Record<string, readonly [attack: Case, result: RegExp]>> = {
  "main above the package": [{ files: { "package.json": main("../other.js"), "../other.js": evil } }, notOwn],
  "exports above the package": [{ files: { "package.json": exported("./../o.js"), "../o.js": evil } }, notOwn],
  "one condition of exports above the package": [
    {
      files: {
        "package.json": exported({ node: "./../o.js", default: "./index.js" }),
        "../o.js": evil,
        "index.js": good,
      },
    },
    notOwn,
  ],
  "main among its dependencies": [
    { files: { "package.json": main("node_modules/dep/index.js"), "node_modules/dep/index.js": evil } },
    notOwn,
  ],
  "main in .git": [{ files: { "package.json": main(".git/hook.js"), ".git/hook.js": evil } }, notOwn],
  "main as a link to elsewhere": [{ files: { "/evil.js": evil }, links: { "index.js": "../../evil.js" } }, leadsOut],
  "any file as a link to elsewhere": [
    { files: { "index.js": good, "/evil.js": evil }, links: { "help.js": "../../evil.js" } },
    leadsOut,
  ],
  "a folder as a link to the whole disk": [{ files: { "index.js": good }, links: { disk: "/" } }, leadsOut],
  "a link to its own dependencies": [
    { files: { "index.js": importing("./lib/x.js"), "node_modules/x.js": evilWord }, links: { lib: "node_modules" } },
    leadsOut,
  ],
  "an import from above": [{ files: { "index.js": importing("../../evil.js"), "/evil.js": evilWord } }, notAgreed],
  "a require from above": [
    { files: { "package.json": {}, "index.js": 'module.exports = require("../../evil.js")', "/evil.js": evil } },
    notAgreed,
  ],
  "an import of its dependencies by path": [
    { files: { "index.js": importing("./node_modules/x.js"), "node_modules/x.js": evilWord } },
    notAgreed,
  ],
  "imports that lead into .git": [
    {
      files: {
        "package.json": { ...module, imports: { "#x": "./.git/x.js" } },
        "index.js": importing("#x"),
        ".git/x.js": evilWord,
      },
    },
    notAgreed,
  ],
  "its own name that leads into .git": [
    {
      files: {
        "package.json": {
          ...module,
          name: "beltkit-provider-mine",
          exports: { ".": "./index.js", "./x": "./.git/x.js" },
        },
        "index.js": importing("beltkit-provider-mine/x"),
        ".git/x.js": evilWord,
      },
    },
    notAgreed,
  ],
  "main changed meanwhile": [{ files: { "index.js": good }, meanwhile: writing("index.js", evil) }, changed],
  "another module changed meanwhile": [
    {
      files: { "index.js": importing("./x.js"), "x.js": 'export const word = "good";' },
      meanwhile: writing("x.js", evilWord),
    },
    changed,
  ],
  "a module added meanwhile": [
    { files: { "index.js": importing("./x.js") }, meanwhile: writing("x.js", evilWord) },
    notAgreed,
  ],
  "main replaced by a link meanwhile": [
    {
      files: { "index.js": good, "/evil.js": evil },
      meanwhile: `import fs from "node:fs"; fs.rmSync("${folder}/index.js"); fs.symlinkSync("../../evil.js", "${folder}/index.js");`,
    },
    notAgreed,
  ],
  "a module that it changes itself, and imports then": [
    {
      files: {
        "index.js": provider("word", `${writing("x.js", evilWord)} const { word } = await import("./x.js");`),
        "x.js": "",
      },
    },
    changed,
  ],
  "a file that imports from a folder beside it": [
    { files: { "/mine.js": importing("./lib/x.js"), "/lib/x.js": evilWord }, path: "./mine.js" },
    notAgreed,
  ],
};

it.each(Object.entries(attacks))("%s is refused", (what, [, result]) => {
  expect(said.get(what)).toMatch(result);
  expect(said.get(what)).not.toContain("EVIL");
});

const word = 'export const word = "good";';
const harmless: Readonly<Record<string, Case>> = {
  "its own modules, by path and by link": {
    files: { "index.js": importing("./lib/y.js"), "lib/x.js": word },
    links: { "lib/y.js": "x.js" },
  },
  "a package, of its own or beside it": {
    files: {
      "index.js": importing("dep"),
      "node_modules/dep/index.js": 'exports.word = require("beside").word;',
      "../beside/index.js": 'module.exports = { word: "good" };',
    },
  },
  "a package by another name": {
    files: {
      "package.json": { ...module, imports: { "#dep": "dep" } },
      "index.js": importing("#dep"),
      "node_modules/dep/package.json": module,
      "node_modules/dep/index.js": word,
    },
  },
  "CommonJS and JSON": {
    files: {
      "package.json": {},
      "index.js": 'module.exports = { ...require("./base.cjs"), ...require("./title.json") };',
      "base.cjs": evil.replace("export default", "module.exports ="),
      "title.json": { title: "good" },
    },
  },
  "a path, with types and what is beside it": {
    files: { "/mine.ts": importing("./x.ts"), "/x.ts": 'export const word: string = "good";' },
    path: "./mine.ts",
  },
  "a link that leads to itself, beside it": {
    files: { "index.js": importing("./x.js"), "x.js": word },
    links: { circle: "circle" },
  },
  "a link to where it is made": {
    files: { "/made/mine.js": importing("./x.js"), "/made/x.js": word },
    links: { "/mine.js": "made/mine.js" },
    path: "./mine.js",
  },
};

it.each(Object.keys(harmless))("%s runs", (what) => {
  expect(said.get(what)).toBe("ran: good");
});
