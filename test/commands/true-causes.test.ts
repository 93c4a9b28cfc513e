import { appendFile, readFile, writeFile } from "node:fs/promises";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { planText } from "../../src/cli/render/plan.ts";
import { openTeam } from "../support/team.ts";

let team: Awaited<ReturnType<typeof openTeam>>;
const file = () => team.at("a/cluster.yml");
const edit = async (from, to) => writeFile(file(), (await readFile(file(), "utf8")).replace(from, to));

beforeAll(async () => {
  team = await openTeam();
});
beforeEach(() => team.list("a", []));
afterAll(() => team[Symbol.asyncDispose]());

test("a key without effect is named, and the file still works", async () => {
  await edit("ssh: {", "ssh: { user: ops,");
  for (const line of ["plan --detailed-exit-code", "up --yes"])
    expect(await team.belt("a", line)).toMatch(/ssh\.user.* no effect/);
});

test("all bad public keys are named at once", async () => {
  await team.list("a", ["one.pub", "two.pub", "ssh-ed25519 AAAAbad"]);
  await edit("node1", "node[1:2]");
  expect(await team.belt("a", "plan", 2)).toMatch(/one\.pub.*two\.pub.*AAAAbad/);
});

test.for([
  ["balancer: { groups: [workers], ports: [80], drain: 10 }", "must be a duration such as 30s"],
  ["dns:\n  records:\n    *.apps: workers", 'quotes around this name: "*.apps"'],
  ["dns:\n  records:\n    www: workers\n    *: workers", 'quotes around this name: "*"'],
  ["dns: { records: { *.apps: workers } }", 'quotes around this name: "*.apps"'],
  ["dns:\n  records:\n    @: workers", 'quotes around this name: "@"'],
])("%j gets one piece of advice that works", async ([text, advice]) => {
  await appendFile(file(), `${text}\n`);
  const said = await team.belt("a", "plan", 2);
  expect(said).toContain(advice);
  expect(said).toContain("has one problem");
});

test("plan prints a refusal of several lines as up does, and once", () => {
  const message = "cluster.yml has one problem\ncluster.yml:9:1 dns: www is taken\n  dns:\n  ^";
  const what = "cluster.yml has one problem; cluster.yml:9:1 dns: www is taken";
  const findings = [{ kind: "requirement", name: "swarm", what }];
  const text = planText({ changes: [], prices: [], swarm: { kind: "none" }, findings, blockers: [{ message }] });
  expect(text).toContain(message);
  expect(text.match(/is taken/g)).toHaveLength(1);
});

test.for([
  ["scale workers --json", "argument"],
  ["rollback nothing --json", "not-found"],
  ["up --plan nothing.json --json", "missing-file"],
  ["rollout undo --yes --json", "not-applicable"],
  ["volume backups --json", "setting"],
])("belt %s gives the reason %s", async ([line, reason]) => {
  expect(await team.belt("a", line, 2)).toMatch(new RegExp(`"code": ?"usage.invalid", ?"reason": ?"${reason}"`));
});
