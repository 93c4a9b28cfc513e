import { cp, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, expect, it } from "vitest";
import { machineRequest, providerConformance, providerContext } from "../../src/conformance/index.ts";
import { checkedPlugin } from "../../src/providers/define.ts";
import { loadModule } from "../../src/util/fs/load-module.ts";
import { temporaryFolder } from "../support/temporary.ts";

const root = path.join(import.meta.dirname, "../..");
const folder = await temporaryFolder();
afterAll(() => folder[Symbol.asyncDispose]());

// A copy of the example imports the sources in place of the package.
await cp(path.join(root, "examples/beltkit-provider-python"), folder.path, { recursive: true });
const main = path.join(folder.path, "index.ts");
const source = await readFile(main, "utf8");
await writeFile(main, source.replace('"beltkit"', JSON.stringify(path.join(root, "src/index.ts"))));
const plugin = checkedPlugin((await loadModule(main))["default"], { from: main, name: "python" });

const openWith = (database: string): ReturnType<typeof plugin.open> =>
  plugin.open(providerContext({ env: { PATH: process.env["PATH"], MACHINES_DB: path.join(folder.path, database) } }));

it("the example provider in Python passes the conformance suite", { timeout: 300_000 }, async () => {
  await using suite = providerConformance({
    plugin,
    open: () => openWith("machines.db"),
    request: (clusterId, name) => machineRequest({ clusterId, name }),
    unknownSize: "huge",
    patience: { pollMs: 5, deadlineMs: 30_000 },
  });
  const passed: string[] = [];
  for (const one of suite.cases) if ((await one.run()).kind === "passed") passed.push(one.name);
  expect(passed.length).toBeGreaterThan(12);
});

it("a failure of its program is an error with the program's reason, not an empty list", async () => {
  await using provider = await openWith("missing/machines.db");
  await expect(provider.list("c1", AbortSignal.timeout(30_000))).rejects.toMatchObject({
    code: "provider.unavailable",
    message: expect.stringContaining("unable to open database file"),
  });
});

it("docs/plugins.md shows its module as it is", async () => {
  expect(await readFile(path.join(root, "docs/plugins.md"), "utf8")).toContain(source);
});
