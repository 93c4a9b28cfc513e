import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { mount } from "../cloud/files.ts";
import { operator } from "../support/clouds/belt-beside.ts";
import { type CloudTestRig, openCloudTestRig } from "../support/clouds/cloud-test-rig.ts";
import { type FakeHetzner, goodToken, nothingLeft } from "../support/clouds/hetzner/fake-hetzner.ts";
import { createPart } from "../support/clouds/hetzner/parts.ts";
import { openServerRig } from "../support/clouds/hetzner/server-rig.ts";
import { nextId } from "../support/clouds/hetzner/state.ts";
import { openServerRig as openOpenStackRig } from "../support/clouds/openstack/server-rig.ts";
import { disksAtHetzner, disksAtOpenStack } from "../support/clouds/plugged-disks.ts";
import { changesIn } from "../support/clouds/tell-calls.ts";
import { marksIn } from "../support/marks.ts";

type Rig = CloudTestRig<FakeHetzner>;

const open = async (): Promise<Rig> =>
  openCloudTestRig(await openServerRig({ name: "unused", text: "" }), disksAtHetzner);

function refuse({ cloud }: Rig, on: string, message: string): void {
  const reply = { status: 403, body: { error: { code: "forbidden", message } } };
  cloud.faults.add({ on, times: Number.POSITIVE_INFINITY, effect: { kind: "reply", reply } });
}

async function expectNothingLeft(rig: Rig): Promise<void> {
  expect(rig.cloud.left()).toEqual(nothingLeft);
  expect(rig.disks()).toEqual([]);
  expect(await rig.folders()).toEqual([]);
}

function finishingCommandIn(output: string): string {
  const [, command] = /To finish.*\n\s*(.+)/.exec(output) ?? [];
  if (command === undefined) throw new Error(`no command that finishes the cleanup in:\n${output}`);
  return command;
}

/** The steps of a report that did not pass. */
async function troublesIn(rig: Rig): Promise<readonly string[]> {
  const rows = (await rig.report()).matchAll(/^\| (.+?) \| (failed|interrupted) \|/gm);
  return [...rows].map(([, title, outcome]) => `${title} ${outcome}`);
}

it.each([
  ["no", "no\n"],
  ["Enter", "\n"],
  ["Ctrl-C", "\x03"],
  ["yes from a pipe", undefined],
])("the answer %s creates nothing", async (_, keys) => {
  await using rig = await open();
  const run = rig.start([], { onTerminal: keys !== undefined });
  if (keys !== undefined) await run.printed("[y/N]");
  run.type(keys ?? "yes\n");
  const { code, output } = await run.ended;
  expect(output).toMatch(/create the machines mg1, node1, node2.*create a balancer.*EUR an hour.*Nothing was created/s);
  expect(code, output).toBe(2);
  expect(changesIn(rig.cloud.ledger)).toEqual({});
  expect(await rig.folders()).toEqual([]);
});

it("a size that the provider lacks is refused before anything is created", async () => {
  await using rig = await open();
  const { code, output } = await rig.start(["--yes", "--next-size", "cx9999"]).ended;
  expect(code, output).toBe(1);
  expect(await rig.report()).toMatch(/## plan\n.*cx9999/s);
  expect(changesIn(rig.cloud.ledger)).toEqual({});
  expect(await rig.folders()).toEqual([]);
});

it("a login in the working folder is found, as by belt, and is not in the report", async () => {
  await using rig = await openCloudTestRig(
    await openOpenStackRig({ name: "unused", text: "", env: { OS_CLOUD: "campus", OS_USERNAME: "" } }),
    disksAtOpenStack,
  );
  await writeFile(path.join(rig.folder, "clouds.yaml"), "clouds: { campus: { auth: { username: carol } } }");
  const { code, output } = await rig.start(["--yes"]).ended;
  expect(code, output).toBe(1);
  expect(output).toContain("the password of the user carol");
  expect(await rig.report()).toContain("the password of the user [hidden]");
});

it("the report has the error of a failed step, without the secrets that the cloud put into it", async () => {
  await using rig = await open();
  const marks = {
    token: goodToken,
    address: operator.replace("/32", ""),
    account: "123456789012",
    email: "alice@example.com",
    label: "blue-whale",
  };
  refuse(rig, "POST /v1/servers", `no servers today for ${Object.values(marks).join(" ")}`);
  const run = rig.start(["--set", `labels.team=${marks.label}`], { onTerminal: true });
  await run.printed("[y/N]");
  run.type("yes\n");
  const { code, output } = await run.ended;
  expect(code, output).toBe(1);
  expect(marksIn(marks, output)).toEqual(expect.arrayContaining(["address", "account", "email", "label"]));
  expect(await rig.report()).toContain("no servers today");
  expect(marksIn(marks, await rig.report())).toEqual([]);
  expect(await troublesIn(rig)).toEqual(["up failed"]);
  expect(changesIn(rig.cloud.ledger)).toHaveProperty(["POST /v1/networks"]);
  await expectNothingLeft(rig);
});

it("a list that cannot be read is unknown: the folder stays, and the printed command finishes the cleanup", async () => {
  await using rig = await open();
  refuse(rig, "POST /v1/servers", "no servers today");
  const held = rig.cloud.faults.hold("POST /v1/servers", "before");
  const run = rig.start(["--yes"]);
  await held.arrived;
  refuse(rig, "GET /v1/networks", "no networks today");
  held.release();
  const { code, output } = await run.ended;
  expect(code, output).toBe(1);
  expect(await rig.report()).toMatch(/Cleanup: not complete.*network: unknown: .*no networks today/s);
  expect(rig.cloud.left().networks).toHaveLength(1);
  expect(await rig.folders()).toHaveLength(1);

  const command = finishingCommandIn(output);
  expect((await rig.run(command)).code).toBe(1);
  rig.cloud.faults.clear();
  const finished = await rig.run(command);
  expect(finished.code, finished.output).toBe(0);
  await expectNothingLeft(rig);
});

it("the search removes the machines of a down that fails, and the printed command still finishes", async () => {
  await using rig = await open();
  const run = rig.start(["--yes"]);
  await run.printed("== deploy");
  refuse(rig, "GET /v1/load_balancers", "no balancers today");
  run.interrupt();
  const { code, output } = await run.ended;
  expect(code, output).toBe(1);
  expect(await troublesIn(rig)).toContain("down failed");
  expect(await rig.report()).toMatch(/balancer: unknown: .*machine: found (mg1, node1|node1, mg1)\n/s);
  expect(rig.cloud.left()).toEqual({ ...nothingLeft, load_balancers: [expect.any(String)] });

  rig.cloud.faults.clear();
  const finished = await rig.run(finishingCommandIn(output));
  expect(finished.code, finished.output).toBe(0);
  await expectNothingLeft(rig);
});

it("--clean refuses the folder of any other cluster", async () => {
  await using rig = await open();
  const { code, output } = await rig.start(["--clean", rig.folder]).ended;
  expect(output).toContain("is not the folder of a cloud test");
  expect(code).toBe(2);
  expect(existsSync(rig.folder)).toBe(true);
});

it("Ctrl-C while a machine is created removes everything, and another one does not stop that", async () => {
  await using rig = await open();
  const run = rig.start(["--yes"]);
  await run.printed("== deploy");
  const order = rig.cloud.faults.hold("POST /v1/servers", "after");
  await order.arrived;
  expect(rig.cloud.left().servers).toHaveLength(3);
  const removal = rig.cloud.faults.hold("DELETE /v1/load_balancers/{id}", "before");
  run.interrupt();
  await run.printed("Stopping cleanly");
  order.release();
  await removal.arrived;
  run.interrupt();
  removal.release();
  const { code, output } = await run.ended;
  expect(code, output).toBe(130);
  expect(await troublesIn(rig)).toEqual(["scale up interrupted"]);
  await expectNothingLeft(rig);
});

it("a file that the successor does not find fails the replacement, and everything is removed", async () => {
  await using rig = await open();
  const run = rig.start(["--yes"]);
  await run.printed("$ belt up --yes --allow-remove");
  const held = rig.cloud.faults.hold(() => true, "before");
  await rig.machine("node1").script(`grep -q . ${mount}/word && echo other >${mount}/word`);
  held.release();
  const { code, output } = await run.ended;
  expect(code, output).toBe(1);
  expect(await troublesIn(rig)).toEqual(["replace a machine with a disk failed"]);
  expect(await rig.report()).toMatch(/restore \| not run.*the new node1 read "other" from its disk/s);
  await expectNothingLeft(rig);
});

it("leftovers fail a run that passed until then, and are removed; what is somebody else's stays", async () => {
  await using rig = await open();
  const { project, faults } = rig.cloud;
  const held = faults.hold("DELETE /v1/volumes/{id}", "before");
  const run = rig.start(["--yes"]);
  await run.printed("== deploy");
  const [{ labels } = {}] = project.parts.networks.values();
  const [volume] = project.volumes.values();
  await run.printed("$ belt disk rm");
  createPart(project, "networks", { name: "planted", labels });
  createPart(project, "networks", { name: "other", labels: { ...labels, "belt-cluster-id": "other" } });
  const id = nextId(project);
  const marks = { ...volume.labels, "belt-disk-name": "planted" };
  project.volumes.set(id, { ...volume, id, name: "planted", labels: marks, serverId: undefined, lockedBy: undefined });
  held.release();
  const { code, output } = await run.ended;
  expect(code, output).toBe(1);
  expect(await troublesIn(rig)).toEqual(["search for leftovers failed"]);
  expect(await rig.report()).toMatch(/network: found the network planted\n.*disk: found node1\/planted\n/s);
  expect(rig.cloud.left()).toEqual({ ...nothingLeft, networks: ["other"] });
  expect(rig.disks()).toEqual([]);
  expect(await rig.folders()).toEqual([]);
});
