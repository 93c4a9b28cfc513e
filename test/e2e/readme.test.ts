import { mkdir, readFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { systemClock } from "../../src/util/clock.ts";
import { type AllFakes, startAllFakes } from "../support/clouds/all-fakes.ts";
import { type GivenHosts, openGivenHosts } from "../support/given-hosts.ts";
import { blocksOf } from "../support/page-blocks.ts";
import { runShell } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const repository = path.resolve(import.meta.dirname, "../..");
const textOf = (page: string): Promise<string> => readFile(path.join(repository, page), "utf8");

/** The pages for users, and what is there before their first command. */
const pages: readonly (readonly [page: string, before?: string])[] = [
  ["README.md"],
  ["docs/install.md", "belt cluster new --driver local mine"],
  ["docs/quick-start.md"],
  ["docs/cluster-files.md"],
  ["docs/operations.md"],
  ["docs/operators.md", "belt up --yes"],
  ["docs/scripting.md"],
  ["docs/large-swarms.md"],
  ["docs/registries.md"],
  ["docs/migration.md"],
];

/** Commands that cannot run here as they stand, with the reason. */
const otherwise = new Map([
  ["./install && ./belt up --yes", "belt up --yes"], // installing would pull the running tests' own packages away
  ["./install && npm test", "true"], // this very run
  ["npm run build:binary && install release/out/belt-linux-x64 /usr/local/bin/belt", "true"], // binary.test.ts builds it
  ["npm run build:deb && apt-get install ./release/out/beltkit_*.deb", "true"], // the same
  ["node_modules/.bin/node src/bin.ts version", "belt version"],
  ["belt down NAME", "belt down mine --yes"],
  ["belt up", "belt up --dry-run"], // it asks, and behind the clouds here is nothing
  // A pipeline has a folder of its own.
  [
    "belt import ci.age",
    "mkdir -p ci/.belt && belt cluster config >ci/cluster.yml && cp ci.age ci && cd ci && BELT_PASSPHRASE='correct horse battery staple' belt import ci.age",
  ],
]);

/** A line as it runs here: credentials and addresses are those of the fakes. */
function asRunHere(line: string): string {
  const known = otherwise.get(line) ?? (/^export [A-Z_]+=/.test(line) ? "true" : line);
  return known.replace(/^belt up .*--yes$/, "$& --allow-same-name"); // others have a quickstart on this host, too
}

/** What of a line of output is the same in every run: all of a table's head, of other lines the first word. */
function stableOf(line: string): string {
  const words = line.trim().split(/\s+/);
  return words.length > 1 && words.every((word) => /^[A-Z#][A-Za-z0-9#]+$/.test(word))
    ? words.join(" ")
    : (words[0] ?? "");
}

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let cwd: string;
let hosts: GivenHosts;
let clouds: AllFakes;
/** The addresses of hosts in the pages, which is an operator's own SSH configuration to resolve, and the hosts here. */
const given = { "203.0.113.11": "alpha", "203.0.113.12": "beta" };
beforeAll(async () => {
  folder = await temporaryFolder();
  hosts = await openGivenHosts(Object.values(given), "debian-13-docker");
  const lines = Object.entries(given).map(([address, host]) => {
    const machine = hosts.machines.find(({ name }) => name === host);
    return `Host ${address}\n  HostName ${machine?.privateAddress}`;
  });
  await hosts.own.configure(lines.join("\n"));
  clouds = await startAllFakes(systemClock, folder.path);
  const own = { PATH: hosts.own.env["PATH"], OPERATORS: "203.0.113.7/32", PROXY_URL: "http://me:pass@192.0.2.1" };
  Object.assign(process.env, clouds.env, own, { DOCKER_CONFIG: path.join(folder.path, "docker") }); // contexts are kept there
});
afterAll(async () => {
  const down = "for name in $(belt cluster ls --names); do belt down $name --yes; done";
  await runShell(folder.path, `find . -name .belt | while read -r home; do (cd $home/.. && ${down}) </dev/null; done`);
  await hosts[Symbol.asyncDispose]();
  const changes = clouds.changes();
  await clouds[Symbol.asyncDispose]();
  await folder[Symbol.asyncDispose]();
  expect(changes).toEqual([]);
});

const texts = await Promise.all(pages.map(async ([page, before]) => ({ page, before, text: await textOf(page) })));

describe.each(texts)("$page", ({ page, before, text }) => {
  beforeAll(async () => {
    cwd = path.join(folder.path, path.basename(page, ".md"));
    await mkdir(path.join(cwd, ".belt"), { recursive: true });
    if (before !== undefined) expect(await runShell(cwd, asRunHere(before))).toMatchObject({ code: 0 });
  });

  describe.each(blocksOf(text))("$commands.0", ({ commands, shown }) => {
    const printed: string[] = [];

    it.each(commands)("works: %s", async (line) => {
      const where = path.join(folder.path, "cwd");
      const { code, output } = await runShell(cwd, `${asRunHere(line)}\nended=$?; pwd >${where}; exit $ended`);
      cwd = (await readFile(where, "utf8")).trim(); // `cd` counts for the lines below
      expect(code, output).toBe(0);
      printed.push(...output.split("\n").map((one) => one.trim().split(/\s+/).join(" ")));
    });

    it.each(shown.filter((line) => line !== "…"))("prints what is shown: %s", (line) => {
      const stable = stableOf(line);
      expect(printed.filter((one) => one === stable || one.startsWith(`${stable} `))).not.toEqual([]);
    });
  });
});

it("the pages show something of most commands", () => {
  const blocks = texts.flatMap(({ text }) => blocksOf(text));
  expect(blocks.filter(({ shown }) => shown.length > 0).length).toBeGreaterThan(blocks.length / 2);
});
