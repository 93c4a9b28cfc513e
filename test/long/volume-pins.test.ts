/** A database whose stack file names no node, through outages and moves. Each case goes on from the last. */
import { appendFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import {
  deployDatabase,
  folderOf,
  must,
  on,
  patiently,
  postgres,
  pushPostgres,
  startClient,
} from "../support/database.ts";
import { removeAtProvider } from "../support/remove-at-provider.ts";
import { endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

let rig: Rig;
let client: Awaited<ReturnType<typeof startClient>>;
let home: string;
let other: string;

beforeAll(async () => {
  rig = await openRig(
    "vol-pins",
    'groups:\n  managers: { role: manager, machines: mg1 }\n  workers: { role: worker, machines: "node[1:2]" }\n',
  );
  expect(endingOf(await rig.up())).toBe("done");
  await pushPostgres(rig);
});
afterAll(() => rig[Symbol.asyncDispose]());

const deploy = (release = "1", code = 0) =>
  deployDatabase(rig, { release, constraints: ["node.role == worker"] }, code);
const docker = async (line: string) => (await on(rig, "mg1", `docker ${line}`)).trim();
const task = (format: string) => docker(`service ps shop_db -f desired-state=running --format '${format}'`);
const place = () => task("{{.Node}}");
const state = (node: string) => docker(`node inspect ${node} -f '{{.Status.State}}'`);
const advice = (text: string) => /belt service pin \w+ \w+/.exec(text)?.[0];
const copyOn = (node: string) => new RegExp(`volume shop_pg on ${node} \\([\\d.]+ MiB, last written 20[\\d:T-]+Z\\)`);
const said = async (line: string, code = 0) => (await must(rig, line, code)).replace(/\s+/g, " ");

async function duringOutage(node: string, meanwhile: () => Promise<void>): Promise<void> {
  await on(rig, node, "systemctl stop docker.socket docker");
  await expect.poll(() => state(node), patiently).toBe("down");
  await meanwhile().finally(() => on(rig, node, "systemctl start docker"));
  await expect.poll(() => state(node), patiently).toBe("ready");
}

it("is named by the deploy, and by status once it has left its data, with a way back that keeps both copies", async () => {
  expect(await deploy()).toMatch(/shop_db could start on another node.*pinToData: true/s);
  home = await place();
  other = home === "node1" ? "node2" : "node1";
  client = await startClient(rig);
  await client.expectAllRows();
  await docker("pause client");
  await duringOutage(home, async () => {
    await expect.poll(() => task("{{.Node}} {{.CurrentState}}"), patiently).toContain(`${other} Running`);
    expect(await said("status", 6)).toContain(`shop_db has moved to ${other} without its data`);
  });

  const status = await said("status");
  for (const node of [home, other]) expect(status).toMatch(copyOn(node));
  const back = advice(status);
  expect(back).toBe(`belt service pin shop_db ${home}`);
  const refusal = await must(rig, `volume move shop_pg ${home}`, 4);
  expect(refusal).not.toContain("volume rm");
  expect([refusal, await deploy(), (await rig.belt("doctor")).stdout].map(advice)).toEqual([back, back, back]);

  await must(rig, back);
  await docker("unpause client");
  await client.expectAllRows();
  await on(rig, other, `test -s ${folderOf("shop_pg")}/PG_VERSION`);
  expect(await said("status --check")).not.toContain("its data");
  expect(await deploy("2")).not.toContain("another node");
  expect(await place()).toBe(home);
});

it("starts on neither of two copies with pinToData, and on the only one", async () => {
  await appendFile(path.resolve(rig.state, "../../cluster.yml"), "pinToData: true\n");
  await docker("service rm shop_db");
  await expect.poll(() => on(rig, home, "docker ps -q"), patiently).toBe("");
  expect(await deploy("2", 4)).toMatch(copyOn(other));
  const removal = await said(`volume rm shop_pg shop_files --node ${other} --yes`);
  for (const node of [home, other]) expect(removal).toMatch(copyOn(node));
  expect(await deploy("2")).toContain(`keeps shop_db on ${home}`);
  await client.expectAllRows();
});

it("waits for its node", async () => {
  await duringOutage(home, async () => {
    await expect.poll(() => task("{{.CurrentState}}"), patiently).toContain("Pending");
    expect(await said("status", 6)).toContain(`pinned to its data on ${home}, which is down`);
    const refusal = await must(rig, `service pin shop_db ${other}`, 4);
    expect(refusal).toContain("has no data");
    expect(refusal).toContain(`The data may be on ${home}, which cannot be asked`);
  });
  await client.expectAllRows();
});

it("gets a pin back that Docker's client has dropped, without a restart", async () => {
  // The client also sorts the mounts, which replaces the task.
  await docker(`node update --availability pause ${other}`);
  await docker(`service update -q --constraint-rm node.hostname==${home} shop_db`);
  await expect.poll(() => docker("service inspect -f '{{.UpdateStatus.State}}' shop_db"), patiently).toBe("completed");
  await docker(`node update --availability active ${other}`);
  const id = await task("{{.ID}}");
  await must(rig, advice(await said("status")));
  expect(await said("status")).not.toContain("not pinned");
  expect(await task("{{.ID}}")).toBe(id);
});

it("follows a move, whose old copy is spare only while the new one has its data", async () => {
  await on(rig, home, `cd ${folderOf("shop_files")}; echo precious >file`);
  await must(rig, `volume move shop_pg ${other}`);
  await deploy("3");
  expect(await place()).toBe(other);
  await client.expectAllRows();
  const removal = `rm ${home} --copy-volumes --no-file --yes`;
  const deleted = `Delete with ${home}: volume shop_files.old-`;
  expect(await said(`${removal} --dry-run`)).toContain(deleted);

  await on(rig, other, `cd ${folderOf("shop_files")}; rm file; seq 9999 >another`);
  expect(await said(`${removal} --dry-run`)).not.toContain(deleted);
  await must(rig, removal);
  expect(await on(rig, other, `cat ${folderOf("shop_files.old-*")}/file`)).toBe("precious\n");
  await client.expectAllRows();
});

it("goes down with a paused container", async () => {
  await docker("pause client");
  await must(rig, `down ${rig.name} --yes`);
});

it("does not come back on another node after its stack was removed, until all its volumes have followed", async () => {
  await using own = await openRig("vol-return", managersAndWorkers(1));
  await must(own, "up --yes");
  await pushPostgres(own);
  await deployDatabase(own);
  await on(own, "node1", `echo precious >${folderOf("shop_files")}/file`);
  await must(own, "stack rm shop --yes");

  const onManager = (code: number) => deployDatabase(own, { constraints: ["node.hostname == mg1"] }, code);
  for (const volume of ["shop_pg", "shop_files"]) {
    const refusal = (await onManager(4)).replace(/\s+/g, " ");
    expect(refusal).toMatch(
      new RegExp(`move it away from .*volume ${volume}.* on node1.* belt volume move VOLUME NODE`),
    );
    await must(own, `volume move ${volume} mg1 --yes`);
  }
  await onManager(0);
  expect(await on(own, "mg1", "docker exec $(docker ps -q) cat /files/file")).toBe("precious\n");
});

it("is refused a node without its data, with the way to wherever that data is", async () => {
  vi.stubEnv("BELT_PASSPHRASE", "a passphrase that is long enough");
  onTestFinished(() => void vi.unstubAllEnvs());
  await using store = await temporaryFolder();
  await using own = await openRig("vol-way", `${managersAndWorkers(3)}backup: { to: ${store.path}, volumes: {} }\n`);
  await must(own, "up --yes");
  await pushPostgres(own);
  const serve = async (name: string) => {
    const place = `--constraint node.hostname==node1 --mount source=${name},target=/data --stop-signal SIGKILL`;
    await on(own, "mg1", `docker service create -q --name ${name} -l belt.backup=live ${place} ${postgres} sleep 1d`);
    await on(own, "node1", `echo ${name} >${folderOf(name)}/file`);
  };
  const refusal = (name: string) => must(own, `service pin ${name} mg1`, 4);
  const follow = async (name: string) => {
    await must(own, `${/^next: .*: (belt .*)/m.exec(await refusal(name))[1]} --yes`);
    await must(own, `service pin ${name} mg1`);
    expect(await on(own, "mg1", `docker exec $(docker ps -qf name=${name}) cat /data/file`)).toBe(`${name}\n`);
  };
  await serve("moved");
  await follow("moved");

  await serve("saved");
  await must(own, "volume backup");
  await serve("lost");
  await on(own, "node1", "systemctl stop ssh.socket ssh.service");
  expect(await refusal("saved")).toContain("it has a task on node1, whose volumes cannot be read");

  await removeAtProvider(path.resolve(own.state, "../.."), own.name, "node1");
  await expect.poll(() => must(own, "docker service ps saved"), patiently).toContain("no suitable node");
  expect(await refusal("lost")).toContain("No other machine has that volume, and the swarm knows of no backup");
  await follow("saved");

  for (const node of ["node2", "node3"]) await on(own, node, "docker volume create lost");
  const [, compare] = /Several machines have such a volume. Compare them: belt (.*)/.exec(await refusal("lost"));
  expect((await must(own, compare)).match(/^(?=.*\blost\b).*\bnode[23]\b/gm)).toHaveLength(2);
});
