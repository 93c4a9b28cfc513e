import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { clusterFileBlocks } from "../../release/docs/cluster-file.ts";
import { allCommands } from "../../release/docs/commands.ts";
import { errorCodes } from "../../release/docs/error-codes.ts";
import { jsonSamples } from "../../release/docs/json-samples.ts";
import { referencePages } from "../../release/docs/reference.ts";
import { splitLeading } from "../../src/cli/arguments/globals.ts";
import { parseCall } from "../../src/cli/arguments/parse.ts";
import { findCommand } from "../../src/cli/program.ts";
import { parseText } from "../../src/core/load-spec.ts";
import { isBeltError } from "../../src/util/errors.ts";
import { testDependencies } from "../support/dependencies.ts";
import { temporaryFolder } from "../support/temporary.ts";

const [pages, commands, blocks] = await Promise.all([referencePages(), allCommands(), clusterFileBlocks()]);
const keys = blocks.flatMap((block) => block.keys);

it.each([...pages])("%s is as the program is now; to write it again, type: npm run docs", async (file, text) => {
  expect(await readFile(path.join(import.meta.dirname, "../..", file), "utf8")).toBe(text);
});

describe("the error codes", () => {
  it("are all in the troubleshooting page, with their exit codes", () => {
    const rows = pages.get("docs/troubleshooting.md")?.match(/^\| `[a-z.-]+` \| \d+ /gm) ?? [];
    expect(rows).toHaveLength(errorCodes().length);
    expect(rows).toEqual(expect.arrayContaining(["| `guard.quorum` | 4 ", "| `internal` | 1 "]));
  });

  it.each([
    ["no comment", ""],
    ["no fix", "/** It broke. */"],
  ])("are refused with %s", async (_, comment) => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "errors.ts");
    await writeFile(file, `export type ErrorCode =\n/** It broke. Fix: Mend it. */\n| "a"\n${comment}\n| "b";`);
    expect(() => errorCodes(file)).toThrow("the error code b needs a comment");
  });
});

it("the reference of the library has every export, and no function's body", async () => {
  const page = pages.get("docs/reference/library.md") ?? "";
  const exported = { ...(await import("../../src/index.ts")), ...(await import("../../src/conformance/index.ts")) };
  const names = [...Object.keys(exported), "Cluster", "DownOptions"];
  expect(names.filter((name) => !page.includes(`\n### ${name}\n`))).toEqual([]);
  expect(page).toMatch(/^function openCluster\(.*\): Promise<Cluster>;$/m);
});

describe("the reference of commands", () => {
  const lines = commands.flatMap(({ verb }) => verb.examples.map(([line]) => line));
  // The shell does more with the others.
  it.each(lines.filter((line) => line.startsWith("belt ") && !/[|>$&]/.test(line)))(
    "its example parses: %s",
    (line) => {
      const words = (line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []).map((word) => word.replace(/['"]/g, ""));
      const { options, hosts, args: own } = splitLeading(words.slice(1));
      const match = findCommand(own);
      const command = commands.find(({ name }) => match.kind === "command" && name === match.entry.name);
      expect(command).toBeDefined();
      if (match.kind !== "command" || !command) return;
      const typed = { entry: match.entry, definition: command.verb, leading: options, hosts, args: match.rest };
      expect(parseCall(typed).kind).toBe("call");
    },
  );

  it("shows what each command prints as a JSON document", async () => {
    const documents = commands.filter(({ name, verb }) => verb.json === "document" && name !== "schema");
    expect([...(await jsonSamples()).keys()].sort()).toEqual(documents.map(({ name }) => name).sort());
  });
});

describe("the reference of the cluster file", () => {
  it("explains every key", () => {
    expect(keys.filter(({ schema }) => !schema["description"]).map((key) => key.path)).toEqual([]);
  });

  const shown = keys.filter(({ example }) => example !== undefined);
  it("shows an example of every key, if only by those below it", () => {
    const above = blocks.map((block) => block.path.replace(/(\.NAME|\[\])$/, ""));
    expect(keys.filter((key) => !shown.includes(key) && !above.includes(key.path)).map((key) => key.path)).toEqual([]);
  });

  it.each(shown)("its example of $path is accepted", async ({ path: place, example }) => {
    expect(await problemsAt(place, example)).toEqual([]);
  });
});

/** What is wrong with a value at this place of a cluster file, whatever other keys it takes. */
async function problemsAt(place: string, value: unknown): Promise<readonly string[]> {
  const steps = place.replaceAll("NAME", "x1").replaceAll("[]", ".0").split(".");
  const inner = steps.reduceRight<unknown>((own, step) => (step === "0" ? [own] : { [step]: own }), value);
  const text = JSON.stringify({ version: 1, name: "shop", provider: "local", ...Object(inner) });
  try {
    await parseText({ file: "cluster.yml", text }, [], testDependencies("/nowhere", { env: {} }));
    return [];
  } catch (error) {
    if (!isBeltError(error, "spec.invalid")) throw error;
    const own = error.message.split("\n").filter((line) => line.includes(` ${steps.join(".")}: `));
    return own.filter((line) => !/ needs | only with | has no zones| without a watcher/.test(line));
  }
}
