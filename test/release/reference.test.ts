import { readFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { allCommands } from "../../release/docs/commands.ts";
import { jsonSamples } from "../../release/docs/json-samples.ts";
import { referencePages } from "../../release/docs/reference.ts";
import { splitLeading } from "../../src/cli/arguments/globals.ts";
import { parseCall } from "../../src/cli/arguments/parse.ts";
import { findCommand } from "../../src/cli/program.ts";
import { allKeys, fileSection, type Key } from "../../src/config/explain/keys.ts";
import { fullSchema } from "../../src/core/load-spec.ts";
import { providers } from "../../src/providers/registry.ts";
import { errorCodes } from "../../src/util/error-codes.ts";

const [pages, commands] = await Promise.all([referencePages(), allCommands()]);

it.each([...pages])("%s is as the program is now; to write it again, type: npm run docs", async (file, text) => {
  expect(await readFile(path.join(import.meta.dirname, "../..", file), "utf8")).toBe(text);
});

describe("the error codes", () => {
  it("are all in the troubleshooting page, with their exit codes", () => {
    const rows = pages.get("docs/reference/errors.md")?.match(/^\| `[a-z.-]+` \| \d+ /gm) ?? [];
    expect(rows).toHaveLength(errorCodes.length);
    expect(rows).toEqual(expect.arrayContaining(["| `guard.quorum` | 4 ", "| `internal` | 1 "]));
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

it("the reference of the cluster file has a row for every key, with its meaning", async () => {
  const rows = pages.get("docs/reference/cluster-file.md")?.match(/^\| \[?`.*$/gm) ?? [];
  const keys = allKeys(fileSection(await fullSchema(providers)));
  expect(rows).toHaveLength(keys.length);
  const hasRow = ({ name, meaning }: Key) => rows.some((row) => row.includes(`\`${name}\``) && row.includes(meaning));
  expect(keys.filter((key) => !hasRow(key)).map((key) => key.path)).toEqual([]);
});
