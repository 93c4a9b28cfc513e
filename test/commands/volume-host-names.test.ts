import { expect, it } from "vitest";
import "../../src/ops/volumes/backup/take.ts"; // virtual time does not wait for code that is being loaded
import { backupCommand } from "../../src/ops/volumes/record.ts";
import { whyMisfit } from "../../src/ops/volumes/services.ts";
import { haltedSpec } from "../../src/swarm/tasks/data-spec.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";
import { hostnameOf } from "../support/unlike.ts";

const { signal } = new AbortController();
const file = `backup: { to: ./backups, volumes: {} }\n${groupsOf("mg1", "node1")}`;
const specWith = (template: object) => ({
  Name: "db",
  Labels: {},
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Mounts: [{ Type: "volume", Source: "rows", Target: "/rows" }] }, ...template },
});
const servicesOf = async (cluster) => (await cluster.machines.engine("mg1", signal)).services.list(signal);

it("names the machine on which a service that an interrupted backup has stopped cannot start", async () => {
  await using world = await openInWorld(file);
  await world.up();
  await world.with(({ nodes }) => nodes.change(["node1"], { change: { kind: "drain" } }, signal));
  const spec = haltedSpec(specWith({}), { command: backupCommand, node: hostnameOf("node1") });
  world.change(() => ({ services: { "id-db": { version: 1, spec } } }));
  const { failures } = await world.with(({ volumes }) => volumes.backUp([], signal));
  expect(failures).toMatchObject([{ machine: "node1", error: { code: "volume.failed" } }]);
  expect(await world.with(servicesOf)).toMatchObject([
    { waitsFor: [hostnameOf("node1")], waitsForMachines: ["node1"] },
  ]);
});

it("names the machine that cannot be asked in a backup and in its plan, if no other has a volume", async () => {
  await using world = await openInWorld(file);
  await world.up();
  world.change(({ machines }) => ({ machines: { ...machines, node1: { ...machines.node1, isSilent: true } } }));
  const error = { code: "guard.data", message: expect.stringContaining("cannot read the volumes of node1") };
  await expect(world.with(({ volumes }) => volumes.planBackup([], signal))).rejects.toMatchObject(error);
  expect((await world.with(({ volumes }) => volumes.backUp([], signal))).failures).toMatchObject([{ error }]);
});

it.each([
  ["node1 does not meet the constraint", { Placement: { Constraints: ["node.role==manager"] } }],
  ["node1 lacks the free ports, CPU or memory", { Placement: { MaxReplicas: 1 } }],
])("names the machine that cannot take a volume's service: %s", async (why, template) => {
  await using world = await openInWorld(file);
  await world.up();
  const services = { "id-db": { version: 1, spec: specWith(template) } };
  world.change(() => ({ services, tasks: ["mg1", "node1"].map((on) => ({ on, service: "db" })) }));
  const [service] = await world.with(servicesOf);
  const { machines } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
  const { node } = machines.find(({ name }) => name === "node1");
  expect(whyMisfit({ services: [] }, [{ name: "db", service }], node)).toContain(why);
});
