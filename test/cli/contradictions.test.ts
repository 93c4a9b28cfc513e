import { expect, test } from "vitest";
import { program } from "../../src/cli/program.ts";
import { belt, fakeCluster, libraryOf } from "./fakes.ts";

const library = libraryOf(fakeCluster());

test.each([
  ["upgrade engine --wait-for-window --now", "--wait-for-window and --now exclude each other"],
  ["rollout resume --now --wait-for-window", "--wait-for-window and --now exclude each other"],
  ["up --dry-run --plan missing.json", "--plan and --dry-run exclude each other"],
  ["up --plan plan.json --allow-remove", "--plan and --allow-remove exclude each other"],
  ["backup --recipient age1x --passphrase-file p", "--recipient and --passphrase-file exclude each other"],
  ["backup verify --identity i --passphrase-file p", "--identity and --passphrase-file exclude each other"],
  ["restore shop.age --as copy --onto moved.yml", "--onto and --as exclude each other"],
  ["report --otlp --out page.html", "--otlp and --out exclude each other"],
  ["create 1gb node9 --no-wait", "--no-wait needs --bare"],
  ["down dev --cluster prod --yes", "the command names two clusters: dev and prod"],
  ["recover dev --cluster prod --yes", "the command names two clusters: dev and prod"],
  ["up shop --cluster prod --yes", "the command names two clusters: shop and prod"],
])("belt %s is refused before anything is done: %s", async (line, message) => {
  const run = await belt(line.split(" "), { library });
  expect(run).toMatchObject({ code: 2, stderr: expect.stringContaining(`belt: ${message}\nnext: `) });
});

test.each([
  ["cluster update drain.how=at-once --no-apply --allow-remove", "--no-apply and --allow-remove exclude each other"],
  ["ls --names --json", "--names and --json exclude each other"],
  ["--json cluster ls --names", "--names and --json exclude each other"],
  ["inspect node1 --journal", "--journal is about the whole cluster, and takes no machines"],
  ["adopt host1 --name shop", "--name needs --swarm"],
  ["status --timeout 5m", "--timeout needs --wait"],
])("belt %s, which the first release accepted, only warns: %s", async (line, message) => {
  const { stderr } = await belt(line.split(" "), { library });
  expect(stderr).toMatch(new RegExp(`^warning: ${message}\\. `));
  expect(stderr).not.toContain(`belt: ${message}`);
});

test("options exclude and need only options of the same command", async () => {
  for (const { name, load } of program) {
    const { options = [] } = await load();
    const known = ["--json", ...options.map(({ flags }) => /--[a-z-]+/.exec(flags)?.[0])];
    for (const { excludes = [], needs } of options)
      expect(known, name).toEqual(expect.arrayContaining([...excludes, ...(needs === undefined ? [] : [needs])]));
  }
});
