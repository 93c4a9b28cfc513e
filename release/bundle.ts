import path from "node:path";
import {
  type ChunkingContext,
  type CodeSplittingGroup,
  type OutputChunk,
  type OutputOptions,
  type Plugin,
  rolldown,
} from "rolldown";
import manifest from "../package.json" with { type: "json" };
import { pageModules } from "../src/util/page-files.ts";
import { type Inside, insideOf, licensesOf, packagesOf } from "./inside.ts";
import { leanSsh2 } from "./lean-ssh2.ts";
import { sbomOf } from "./sbom.ts";

/** The program in few files of CommonJS that need no packages. */
export interface Bundle {
  /** The code of its modules by file name: `bin.js`, those of the library if wanted, and what these load. */
  readonly files: ReadonlyMap<string, string>;
  /** The documents that go wherever the bundle goes, by file name: what is inside, and under which terms. */
  readonly papers: ReadonlyMap<string, string>;
}

interface Wish {
  readonly withLibrary: boolean;
  /** What will be inside beside the packages, such as Node.js itself. */
  readonly more?: readonly Inside[];
}

const root = path.resolve(import.meta.dirname, "..");
/** What only the npm package has: the single executable is no library, and brings its own Node.js. */
const library = {
  index: "src/index.ts",
  "conformance/index": "src/conformance/index.ts",
};
const toBeLicenses = "the licenses, once it is known what is inside";

/** Puts what a module exports here and now in place of the module. */
const ownFiles: Plugin = {
  name: "own-files",
  load: {
    filter: { id: /\/src\/util\/(?:own-files|page-files|licenses)\.ts$/ },
    handler: async (file) => {
      const exported = file.endsWith("licenses.ts") ? { licenses: toBeLicenses } : await import(file);
      const lines = Object.entries(exported).map(([name, value]) => `export const ${name} = ${JSON.stringify(value)};`);
      return { code: lines.join("\n"), moduleType: "js" };
    },
  },
};

/** What is always loaded together, by the name of the file that it goes into, with all that it imports. The first that can have a module has it. */
const together = {
  /** What the program has loaded before it knows the command, except its first file: old versions of Node.js can read that. */
  start: ["cli/main.ts", "cli/host/dependencies.ts"],
  /** What every command loads after that. */
  command: ["cli/arguments/parse.ts", "cli/render/progress/heartbeat.ts"],
  /** What every command about a cluster loads, and all that `belt ls` needs. */
  cluster: [
    "cli/commands/machines/show.ts",
    "api/open-cluster.ts",
    "core/plugins/plugin-source.ts",
    "state/folder-store.ts",
    "state/home/foreign.ts",
    "providers/local/layout.ts",
    "providers/outcomes.ts",
    "providers/subnet.ts",
    "providers/parse-options.ts",
    "providers/registry.ts",
    "providers/resources/disk-kind.ts",
    "providers/resources/shared.ts",
    "swarm/tasks/listing-time.ts",
    "util/process/kernel-modules.ts",
    "util/process/processes.ts",
    "util/process/this-host.ts",
    "util/net/read-page.ts",
  ],
  /** What talks to machines. */
  machines: ["ssh/connect.ts", "swarm/api/client.ts"],
  /** All that a deploy needs of `plan`. */
  networks: ["core/plan/address-pools.ts", "core/plan/open-ports.ts"],
  plan: ["cli/commands/cluster/plan.ts", "ops/apply/plan-for.ts"],
  status: ["cli/commands/cluster/status.ts", "core/hosts/firewall/faults.ts", "core/hosts/disk-risks.ts"],
  log: ["cli/log/logged.ts", "util/fs/log-folder.ts"],
  up: ["cli/commands/cluster/up.ts", "ops/apply/up.ts"],
  health: ["api/health.ts", "ops/overview/unfinished.ts"],
} as const;

/** How many of the parts that are loaded when needed must share a module for it to go into the common file. */
const commonShare = 15;

/** Gathers modules in few files: each file that is loaded costs time. */
function gathering(): NonNullable<OutputOptions["codeSplitting"]> {
  const all: CodeSplittingGroup[] = Object.entries(together).map(([name, files]) => group(name, files));
  // After `cluster`: what many commands share, such as the engine's client, is not what all of them need.
  const groups = all.toSpliced(Object.keys(together).indexOf("cluster") + 1, 0, {
    name: "common",
    minShareCount: commonShare,
  });
  return { groups: groups.map((one, index) => ({ ...one, priority: groups.length - index })) };
}

function group(name: string, files: readonly string[]) {
  const roots = files.map((file) => path.join(root, "src", file));
  let members: ReadonlySet<string> | undefined;
  return {
    debugName: name,
    name: (id: string, context: ChunkingContext) => {
      members ??= reachableFrom(roots, (module) => context.getModuleInfo(module)?.importedIds ?? []);
      return members.has(id) ? name : null;
    },
  };
}

function reachableFrom(roots: readonly string[], next: (id: string) => readonly string[]): ReadonlySet<string> {
  const found = new Set(roots);
  for (const id of found) for (const other of next(id)) found.add(other);
  return found;
}

/**
 * Bundles the program with all that it needs, at the versions that are installed here. What a command loads only when it needs it
 * stays a file of its own. Node.js loads CommonJS in less time than ES modules, and those can import it.
 */
export async function bundle({ withLibrary, more = [] }: Wish): Promise<Bundle> {
  await using build = await rolldown({
    cwd: root,
    input: { bin: "src/bin.ts", ...(withLibrary ? library : {}) },
    platform: "node",
    plugins: [leanSsh2, ownFiles],
    transform: {
      target: `node${/[\d.]+/.exec(manifest.engines.node)?.[0]}`,
      define: { __dirname: "import.meta.dirname" },
    },
    onLog: (level, log, show) => {
      const isGathered = log.code === "INEFFECTIVE_DYNAMIC_IMPORT"; // some commands load later what others load at once
      if (!isGathered && !(level === "warn" && log.id?.includes("node_modules"))) show(level, log);
    },
  });
  const { output } = await build.generate({
    format: "cjs",
    comments: false,
    chunkFileNames: "[name]-[hash].js",
    codeSplitting: gathering(),
  });
  const chunks = output.filter((one): one is OutputChunk => one.type === "chunk");
  const inside = [...(await packagesOf([...chunks.flatMap(({ moduleIds }) => moduleIds), ...pageModules])), ...more];
  const own = await insideOf(root);
  const notices = licensesOf(own, inside);
  const licenses = JSON.stringify(notices);
  const files = chunks.map(
    ({ fileName, code }) => [fileName, inAscii(code.replace(JSON.stringify(toBeLicenses), () => licenses))] as const,
  );
  const papers = new Map([
    ["sbom.cdx.json", sbomOf(own, inside)],
    ["NOTICES.txt", notices],
  ]);
  return { files: new Map(files), papers };
}

/** The same code in ASCII, which V8 reads without decoding. */
function inAscii(code: string): string {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
