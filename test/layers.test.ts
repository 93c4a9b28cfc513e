import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { picture, pictureIn } from "./support/draw-layers.ts";
import { importsOf, withoutTexts } from "./support/imports.ts";

const base = ["providers", "swarm", "ssh", "pki", "util"];

/** Each folder of `src/` with the folders it may import from; a folder may always import from itself. */
const LAYERS: Readonly<Record<string, readonly string[]>> = {
  util: [],
  pki: ["util"],
  ssh: ["util"],
  swarm: ["ssh", "pki", "util"],
  providers: ["swarm", "ssh", "pki", "util"],
  conformance: ["providers", "ssh", "util"],
  config: base,
  state: ["config", ...base],
  core: ["state", "config", ...base],
  ops: ["core", "state", "config", ...base],
  api: ["ops", "core", "state", "config", ...base],
  cli: ["api", "ops", "core", "state", "config", ...base],
  compat: ["api", "ops", "core", "state", "config", "providers", "swarm", "ssh"],
  "": ["cli", "compat", "api", "ops", "core", "state", "config", ...base],
};

/** The folders of `src/ops/`. Each may import from those before it. */
const order = [
  "doctor",
  "drain",
  "images",
  "tasks",
  "stacks",
  "volumes",
  "prune",
  "access",
  "membership",
  "rollout",
  "apply",
  "recovery",
  "backup",
  "watch",
  "rotate",
  "overview",
];
const CAPABILITIES = Object.fromEntries(order.map((name, index) => [name, order.slice(0, index)]));

/** Packages that only these folders or files may import. */
const HOMES: Readonly<Record<string, string | readonly string[]>> = {
  ssh2: "ssh/",
  "node-forge": "pki/",
  yaml: ["config/", "util/text/plain-yaml.ts"],
  "csv-parse": "core/hosts/adopt/formats/table.ts",
  "@discoveryjs/json-ext": "swarm/api/large-list.ts",
  commander: "cli/",
  listr2: "cli/",
  "digitalocean-js": "providers/digitalocean/api/client.ts",
  "@azure/arm-compute": "providers/azure/api/sdk.ts",
  "@azure/arm-dns": "providers/azure/api/sdk.ts",
  "@azure/arm-network": "providers/azure/api/sdk.ts",
  "@azure/arm-resources": "providers/azure/api/sdk.ts",
  "@azure/identity": "providers/azure/api/sdk.ts",
  "@aws-sdk/client-ec2": "providers/aws/",
  "@aws-sdk/client-elastic-load-balancing-v2": "providers/aws/",
  "@aws-sdk/client-route-53": "providers/aws/",
  "@noble/ciphers": "swarm/node-key.ts",
  "@aws-sdk/client-s3": "ops/backup/bucket.ts",
  "@smithy/core": "ops/backup/bucket.ts",
};

/** Modules and globals by which the outside world comes in. */
const OUTSIDE_MODULES = /^(?:node:)?(?:fs|child_process|process|console|timers)(?:\/|$)/;
const OUTSIDE_GLOBALS =
  /(?<![\w.$'"])(?:(?:process|console)(?=\s*(?:\??\.|\[))|(?:set|clear)(?:Timeout|Interval|Immediate)\b(?!\([^()]*\)(?:: [^{;]*)? \{)|Math\.random\b|AbortSignal\.timeout\b|globalThis\b|crypto\.(?:randomUUID|getRandomValues)\b)/;
const MAY_TOUCH_OUTSIDE = /^(?:bin\.ts$|cli\/host\/dependencies\.ts$|util\/)/;

/** What is wrong with one source file; `file` is its path in `src/`. */
function faultsOf(file: string, source: string): readonly string[] {
  const faults = importsOf(source).flatMap((target) => importFaults(file, target));
  const touched = OUTSIDE_GLOBALS.exec(withoutTexts(source))?.[0];
  if (touched !== undefined && !MAY_TOUCH_OUTSIDE.test(file)) faults.push(`${file} touches ${touched}`);
  return faults;
}

function importFaults(file: string, target: string): readonly string[] {
  if (target.startsWith(".")) {
    const to = path.join(path.dirname(file), target);
    const faults = [arrowFault(LAYERS, file, to), arrowFault(CAPABILITIES, inOps(file), inOps(to))];
    return faults.flatMap((fault) => (fault === undefined ? [] : [`${file} imports ${target}: ${fault}`]));
  }
  const name = target.startsWith("@") ? target.split("/", 2).join("/") : (target.split("/", 1)[0] ?? "");
  const homes = [HOMES[name] ?? ""].flat();
  if (!homes.some((home) => file.startsWith(home))) return [`${file} imports ${name}, which belongs to ${homes}`];
  return OUTSIDE_MODULES.test(target) && !MAY_TOUCH_OUTSIDE.test(file) ? [`${file} imports ${target}`] : [];
}

function arrowFault(below: typeof LAYERS, file: string | undefined, target: string | undefined): string | undefined {
  if (file === undefined || target === undefined) return undefined;
  const [from, to] = [layerOf(file), layerOf(target)];
  return from === to || below[from]?.includes(to) ? undefined : `${from || "the top"} must not know ${to || "the top"}`;
}

/** The path of a file below `ops/`. */
function inOps(file: string): string | undefined {
  return file.startsWith("ops/") ? file.slice("ops/".length) : undefined;
}

function layerOf(file: string): string {
  return file.includes("/") ? (file.split("/", 1)[0] ?? "") : "";
}

/** Files that import each other in a circle, each followed by one that it imports, types too; empty where there is none. */
function circleIn(sources: ReadonlyMap<string, string>): readonly string[] {
  const ended = new Set<string>();
  const visit = (file: string, way: readonly string[]): readonly string[] => {
    if (way.includes(file)) return [...way.slice(way.indexOf(file)), file];
    if (ended.has(file)) return [];
    const targets = importsOf(sources.get(file) ?? "").map((target) => path.join(path.dirname(file), target));
    for (const target of targets.filter((one) => sources.has(one))) {
      const circle = visit(target, [...way, file]);
      if (circle.length > 0) return circle;
    }
    ended.add(file);
    return [];
  };
  for (const file of sources.keys()) {
    const circle = visit(file, []);
    if (circle.length > 0) return circle;
  }
  return [];
}

const src = path.join(import.meta.dirname, "../src");
const files = readdirSync(src, { recursive: true, encoding: "utf8" }).filter((file) => file.endsWith(".ts"));

test("the layers are those that are there", () => {
  expect([...new Set(files.map(layerOf))].sort()).toEqual(Object.keys(LAYERS).sort());
  expect([...new Set(files.flatMap((file) => inOps(file) ?? []).map(layerOf))].sort()).toEqual(
    Object.keys(CAPABILITIES).sort(),
  );
});

/** What decides looks at nothing, waits for nothing, and gets nothing that could. */
const decidesPurely = (source: string): boolean =>
  !/\b(?:async|await|Promise|ClusterContext)\b/.test(withoutTexts(source));

test("what decides is pure", () => {
  const deciding = files.filter((file) => /^core\/plan\/|^ops\/\w+\/(?:plan|order|rebalance-plan)\.ts$/.test(file));
  expect(deciding.length).toBeGreaterThan(10);
  expect(deciding.filter((file) => !decidesPurely(readFileSync(path.join(src, file), "utf8")))).toEqual([]);
  expect(decidesPurely("export async function plan() {}")).toBe(false);
  expect(decidesPurely("function plan({ spec }: ClusterContext) {}")).toBe(false);
});

/** A function that takes the whole context does not say what it uses. */
const takesTheWhole = (source: string): boolean => /:\s*ClusterContext\b(?!\s*\[)/.test(withoutTexts(source));

test("in the core, functions take what they use, not the whole context", () => {
  const below = files.filter((file) => /^(?:config|state|core)\/(?!run\/)/.test(file));
  expect(below.length).toBeGreaterThan(100);
  expect(below.filter((file) => takesTheWhole(readFileSync(path.join(src, file), "utf8")))).toEqual([]);
});

test.each([
  ["function f(context: ClusterContext, signal: AbortSignal) {}", true],
  ["const f = async ({ spec }:\n  ClusterContext) => {};", true],
  ["interface Work { readonly context: ClusterContext }", true],
  ['function f(context: Pick<ClusterContext, "spec">, spec: ClusterContext["spec"]) {}', false],
  ["function f(context: LiveCluster) {} // context: ClusterContext", false],
])("the check of what functions take: %s", (source, isWhole) => {
  expect(takesTheWhole(source)).toBe(isWhole);
});

test("arrows point down, packages stay at home, and the outside world comes in through the adapters", () => {
  expect(files.length).toBeGreaterThan(20);
  expect(files.flatMap((file) => faultsOf(file, readFileSync(path.join(src, file), "utf8")))).toEqual([]);
});

/** The asynchronous functions that a file of the command line takes from below the API. Those are the ones that read or act. */
function effectsIn(file: string): readonly string[] {
  const read = (one: string): string => readFileSync(path.join(src, one), "utf8");
  const taken = read(file).matchAll(
    /\{([^{}]*)\} (?:from |= await import\()"(\.[^"]+)"|import\("(\.[^"]+)"\)\)\.(\w+)/g,
  );
  return [...taken].flatMap(([, names, from, lateFrom, lateName]) => {
    const target = path.join(path.dirname(file), from ?? lateFrom);
    if (!/^(?:ops|core|state|config)\//.test(target)) return [];
    return (names ?? lateName).match(/\w+/g).filter((name) => read(target).includes(`export async function ${name}(`));
  });
}

test("the command line reads and acts only through what programs can use", () => {
  const effects = new Set(files.filter((file) => file.startsWith("cli/")).flatMap(effectsIn));
  const exported = new Set(readFileSync(path.join(src, "index.ts"), "utf8").match(/\w+/g));
  expect(effects).toContain("openBackup");
  expect([...effects].filter((name) => !exported.has(name))).toEqual([]);
});

test("the picture in ARCHITECTURE.md is that of the imports: npm run layers", () => {
  expect(pictureIn(readFileSync(path.join(src, "../ARCHITECTURE.md"), "utf8"))).toBe(picture());
});

test("no files import each other in a circle", () => {
  const sources = new Map(files.map((file) => [file, readFileSync(path.join(src, file), "utf8")] as const));
  expect(circleIn(sources)).toEqual([]);
});

test.each([
  ["types", 'import type { B } from "./b.ts";', 'import type { A } from "./a.ts";', "a.ts b.ts a.ts"],
  ["a late import", 'export * from "./b.ts";', 'const { a } = await import("./a.ts");', "a.ts b.ts a.ts"],
  ["three files", 'import "./b.ts";', 'import "./c/d.ts";', "a.ts b.ts c/d.ts a.ts"],
  ["no circle", 'import "./b.ts"; import "./c/d.ts";', "// import './a.ts'", ""],
])("the check of circles sees %s", (what, a, b, circle) => {
  const d = what === "no circle" ? 'import "../b.ts";' : 'import "../a.ts";';
  expect(
    circleIn(
      new Map([
        ["a.ts", a],
        ["b.ts", b],
        ["c/d.ts", d],
      ]),
    ).join(" "),
  ).toBe(circle);
});

test.each([
  ["ssh/a.ts", 'import { x } from "../pki/b.ts";'],
  ["ssh/a.ts", 'import type { X } from "../api/types.ts";'],
  ["providers/local/a.ts", `export { x } from "../../core/b.ts";`],
  ["swarm/a.ts", 'type X = import("../providers/provider.ts").Machine;'],
  ["util/a.ts", 'const x = await import("../cli/b.ts");'],
  ["cli/a.ts", 'import "../bin.ts";'],
  ["core/a.ts", 'import { Client } from "ssh2";'],
  ["config/a.ts", 'import type { Journal } from "../state/journal/journal.ts";'],
  ["ops/drain/a.ts", 'import { roll } from "../rollout/roll.ts";'],
  ["ops/apply/a.ts", 'const { openNamed } = await import("../../api/open-cluster.ts");'],
  ["ssh/a.ts", 'import forge from "node-forge/lib/asn1";'],
  ["core/a.ts", "import { parse } from 'yaml';"],
  ["index.ts", 'import { Command } from "commander";'],
  ["core/a.ts", 'await import("listr2");'],
  ["core/a.ts", 'import {\n  readFile,\n} from "node:fs/promises";'],
  ["swarm/a.ts", 'import { spawn } from "child_process";'],
  ["swarm/a.ts", 'import * as timers from "node:timers/promises";'],
  ["cli/commands/a.ts", "console.log(1);"],
  ["core/a.ts", "const home = process.env;"],
  ["core/a.ts", "const x = process\n  .env;"],
  ["core/a.ts", "setTimeout(() => {}, 5); // why"],
  ["core/a.ts", "const x = { y: Math.random() };"],
  ["core/a.ts", "fetch(url, { signal: AbortSignal.timeout(5) });"],
  ["core/a.ts", 'const text = "a"; process.exit(1);'],
  ["core/a.ts", `const text = \`home \${process.env}\`;`],
])("the check sees what is wrong in %s: %s", (file, source) => {
  expect(faultsOf(file, source)).toHaveLength(1);
});

test.each([
  ["core/a.ts", 'import { x } from "../ssh/b.ts"; import { y } from "./plan/c.ts"; import z from "zod";'],
  ["config/a.ts", 'import { parse } from "yaml";'],
  ["ops/rollout/a.ts", 'import { a } from "../drain/b.ts"; import { b } from "../../core/c.ts";'],
  ["util/a.ts", 'import { open } from "node:fs/promises"; process.exit(1);'],
  ["cli/host/dependencies.ts", "console.log(process.argv);"],
  ["ssh/a.ts", "class Socket {\n  setTimeout(ms: number): this {\n    return this;\n  }\n}"],
  ["core/a.ts", "await provider.console?.read(machine); x.process.y; clock.setTimeout(5); readonly(console);"],
  ["core/a.ts", '// process.env\n/* console.log() */ const a = "process.env", b = `Math.random()`;'],
  ["index.ts", 'export { up } from "./api/up.ts";'],
])("and leaves alone what is right in %s: %s", (file, source) => {
  expect(faultsOf(file, source)).toEqual([]);
});
