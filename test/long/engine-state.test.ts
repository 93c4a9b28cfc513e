import { afterAll, beforeAll, expect, it } from "vitest";
import { endingOf, failuresOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { docker, nodeOf } from "../support/swarm-content.ts";
import { typed } from "../support/typed.ts";

/** On a real file system, as the engine needs it. */
const folder = "/var/lib/containerd/moved";
/** From Engine 29 on, images are in containerd's store by default. */
const usesContainerd = Number.parseInt(process.env["BELT_TEST_ENGINE"] ?? "26", 10) >= 29;
let rig: Rig;

const describe = (daemon: string, workers = 1) =>
  rig.describe(`engine: { daemon: { ${daemon} } }\n${managersAndWorkers(workers)}`);
const reported = async (name: string, template: string) =>
  (await (await rig.machine(name)).run("docker", "info", "-f", template)).trim();

beforeAll(async () => {
  rig = await openRig("settled", managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  await (await rig.machine("mg1")).script("echo kept | docker secret create kept -; docker volume create kept");
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

it.each([
  [`data-root: ${folder}`, "data-root"],
  [`graph: ${folder}`, "data-root"],
  ["storage-driver: vfs", "storage-driver"],
  ["userns-remap: default", "userns-remap"],
  [`features: { containerd-snapshotter: ${!usesContainerd} }`, "containerd-snapshotter"],
  ["containerd-namespace: other", "containerd-namespace"],
  ["cluster-store: etcd", "cluster-store"],
])("refuses %s on nodes, in plan and up", async (setting, named) => {
  const started = async () => (await rig.machine("mg1")).run("systemctl", "show", "-p", "MainPID", "docker");
  const before = await started();
  await describe(setting);
  const stdout = await typed(rig, "belt plan");
  expect.soft(stdout).toMatch(new RegExp(`PROBLEM.*mg1.*${named}`));
  expect(failuresOf(await rig.up()).toSorted()).toEqual(["mg1 configure engine.unfit", "node1 configure engine.unfit"]);
  expect(await started()).toBe(before);
});

it("allows what the engines have already", async () => {
  await describe(`data-root: /var/lib/docker/, storage-driver: ${usesContainerd ? "overlayfs" : "overlay2"}`);
  expect(endingOf(await rig.up())).toBe("done");
});

it("moves data-root in the ways that the refusal names, and then refuses to drop it", async () => {
  await describe(`data-root: ${folder}`);
  const ids = [await nodeOf(rig, "mg1"), await nodeOf(rig, "node1")];
  const { stdout } = await rig.belt("plan", "--json");
  expect(stdout).toContain(`belt ssh mg1 -- sudo cp -aT /var/lib/docker ${folder}`);

  await typed(rig, "belt swarm leave NAME", { NAME: "node1" });
  expect(failuresOf(await rig.up())).toEqual(["mg1 configure engine.unfit"]);
  expect(await reported("node1", "{{.DockerRootDir}} {{.Swarm.LocalNodeState}}")).toBe(`${folder} active`);

  const places = { NAME: "mg1", "/srv/docker": folder };
  await typed(rig, "belt ssh NAME -- sudo systemctl stop docker.socket docker.service", places);
  expect(failuresOf(await rig.up())).toContain("mg1 configure engine.unfit"); // nothing is copied yet
  await typed(rig, "belt ssh NAME -- sudo cp -aT /var/lib/docker /srv/docker", places);
  await typed(rig, "belt bootstrap NAME", places);
  expect(await reported("mg1", "{{.DockerRootDir}}")).toBe(folder);
  expect(endingOf(await rig.up())).toBe("done");
  expect(await reported("mg1", "{{.DockerRootDir}} {{.Swarm.NodeID}}")).toBe(`${folder} ${ids[0]}`);
  for (const kind of ["secret", "volume"]) expect(await docker(rig, kind, "ls", "--format={{.Name}}")).toBe("kept");

  await describe(`data-root: ${folder}`, 2);
  expect(endingOf(await rig.up())).toBe("done");
  expect(await reported("node2", "{{.DockerRootDir}}")).toBe(folder);

  await describe("", 2);
  expect(failuresOf(await rig.up())).toHaveLength(3);
  expect(await reported("mg1", "{{.DockerRootDir}}")).toBe(folder);
});
