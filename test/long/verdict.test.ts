import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { runningReplicas } from "../support/replicas.ts";
import { endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

let rig: Rig;
const belt = async (line) => {
  const { code, stdout, stderr } = await rig.belt(...line.split(" "));
  return { code, text: stdout + stderr };
};
const sh = async (name, script) => (await (await rig.machine(name)).script(script)).trim();
const create = (options, script) =>
  sh(
    "mg1",
    `docker service create -q --no-resolve-image --init --name api ${options} localhost:1/box:1 /bin/sh -c '${script}'`,
  );
const availability = () => sh("mg1", "docker node inspect node1 --format '{{.Spec.Availability}}'");
const runsOn = async (name) => await runningReplicas([await rig.machine(name)], "api");

beforeAll(async () => {
  rig = await openRig("verdict", managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  await using folder = await temporaryFolder();
  expect((await belt(`--host mg1,node1 docker import ${await busyboxTar(folder.path)} localhost:1/box:1`)).code).toBe(
    0,
  );
});
afterEach(() => sh("mg1", "docker service rm api; docker node update --availability active node1"));
afterAll(() => rig?.[Symbol.asyncDispose]());

it("a task that exits after a second on its new node fails evacuate and rm, which leave the node open", async () => {
  await sh("node1", "touch /srv/licence");
  await sh("mg1", "docker node update --availability pause mg1");
  await create(
    "--mount type=bind,src=/srv,dst=/srv,ro",
    "[ -e /srv/licence ] && exec /bin/busybox sleep 7777; /bin/busybox sleep 1; exit 1",
  );
  await sh("mg1", "docker node update --availability active mg1");

  for (const line of ["evacuate node1 --yes", "rm node1 --no-file --yes"]) {
    const { code, text } = await belt(line);
    expect(code, text).toBe(1);
    expect(text).toMatch(/api runs 0 of 1 tasks: .*non-zero exit \(1\)/);
    expect(text).toContain("and that has mended it");
    expect([await availability(), await runsOn("node1")]).toEqual(["active", 1]);
    expect(await belt(/next: belt (.*)/.exec(text)[1])).toMatchObject({
      code: 0,
      text: expect.stringContaining("mg1"),
    });
    await sh("mg1", "sleep 10");
  }
  await sh("mg1", "touch /srv/licence");
  expect(await belt("evacuate node1 --yes")).toMatchObject({ code: 0 });
  expect([await availability(), await runsOn("mg1")]).toEqual(["drain", 1]);
});

it("a label that a service needs is put back, unless the outage is allowed", async () => {
  await belt("swarm label node1 disk=ssd");
  await create("--constraint node.labels.disk==ssd", "exec /bin/busybox sleep 7777");
  expect(await belt("swarm label node1 disk=hdd")).toMatchObject({
    code: 1,
    text: expect.stringContaining("add --allow-outage"),
  });
  expect(await runsOn("node1")).toBe(1);
  expect(await belt("swarm label node1 disk=hdd --allow-outage")).toMatchObject({
    code: 0,
    text: expect.stringContaining("now api runs 0 of 1 tasks"),
  });
});

it("crashes keep their times when their node reconnects", async () => {
  await create(
    "--detach --restart-delay 1s --constraint node.role==worker --mount type=bind,src=/srv,dst=/srv,ro",
    "[ -e /srv/mended ] && exec /bin/busybox sleep 7777; exit 1",
  );
  const failures = async () => (await belt("ps api --all --json")).text.match(/"state": ?"failed"/g)?.length;
  await expect.poll(failures).toBeGreaterThanOrEqual(3);
  await sh("node1", "touch /srv/mended; sleep 15");
  const mendedMs = Date.now();
  const stamps = async () =>
    (await sh("mg1", "docker inspect -f '{{.UpdatedAt.UnixMilli}}' $(docker service ps -q api)")).split("\n");
  await sh("mg1", "systemctl restart docker");
  await expect.poll(async () => Math.min(...(await stamps().catch(() => [0])))).toBeGreaterThan(mendedMs);

  const { stdout } = await rig.belt("ps", "api", "--all", "--json");
  const failed = JSON.parse(stdout).tasks.filter(({ state }) => state === "failed");
  expect(failed.length).toBeGreaterThanOrEqual(3);
  for (const { updatedAt } of failed) expect(Date.parse(updatedAt)).toBeLessThan(mendedMs);
  expect((await belt("status")).text).not.toContain("crash loop");
});

it("a program that exits once a minute as if it were stopped is in a crash loop, until its engine restarts", async () => {
  await create("--detach --restart-delay 1s --constraint node.role==worker", "/bin/busybox sleep 62; exit 143");
  const status = async () => (await belt("status")).text;
  await expect.poll(status, { timeout: 300_000, interval: 10_000 }).toContain("is in a crash loop");
  await sh("node1", "systemctl restart docker");
  await expect.poll(() => runsOn("node1")).toBe(1);
  expect(await status()).not.toContain("crash loop");
});

it("a service that crashes for reasons of its own shows in status, and fails no command", async () => {
  await create("--detach --restart-delay 1s", "/bin/busybox sleep 3; exit 1");
  await expect
    .poll(async () => (await belt("status")).text, { timeout: 90_000, interval: 5000 })
    .toContain("is in a crash loop");
  for (const line of [
    "restart node1",
    "evacuate node1",
    "swarm activate node1",
    "restart --engine mg1",
    "evacuate mg1",
  ]) {
    const { code, text } = await belt(`${line} --yes`);
    expect(code, text).toBe(0);
  }
});
