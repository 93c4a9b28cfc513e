import { expect, test } from "vitest";
import type { Machine, Provider } from "../../../src/providers/provider.ts";
import { aCloudRequest, machinesIn, signal, specOf } from "../../support/cloud-requests.ts";
import { type CloudRig, openCloudRig } from "../../support/digitalocean.ts";
import { plannedFrom } from "../../support/provider-spec.ts";

const options = { addresses: { managers: "reserved" } };
const requests = ["mg1", "mg2"].map((name) => aCloudRequest(name, { role: "manager", options }));

/** A stranger's project with an address, and the cluster's managers, which have none yet. */
async function managersBeside({ provider, fake, network, run }: CloudRig): Promise<readonly Machine[]> {
  const { account } = fake;
  account.projects.set("theirs", { id: "theirs", name: "web", description: "", purpose: "", createdMs: 0 });
  const theirs = { region: "nyc3", projectId: "theirs", dropletId: undefined, isLocked: false };
  account.reservedIps.set("192.0.2.1", { ip: "192.0.2.1", ...theirs });
  await run(provider.shared?.ensure(specOf(requests), signal) ?? Promise.resolve());
  machinesIn(await run(provider.create(requests, signal)));
  await run(network.clock.sleep(60_000, signal));
  return await run(provider.list("c1", signal));
}

async function attach({ addresses }: Provider, machine: Machine, until = signal): Promise<Machine> {
  const request = requests.find(({ name }) => name === machine.name);
  if (!addresses || !request) throw new Error("there are no addresses");
  return await addresses.attach(machine, plannedFrom(request), until);
}

test("an address is never lost when the command ends as it is reserved, and a stranger's is left alone", async () => {
  await using rig = await openCloudRig();
  const { provider, fake, run } = rig;
  const machines = await managersBeside(rig);
  const [first] = machines;
  if (!first) throw new Error("nothing was made");
  const ending = new AbortController();
  const held = fake.faults.hold("POST /v2/reserved_ips", "after");
  const cut = attach(provider, first, ending.signal).catch(() => "cut");
  await run(held.arrived);
  ending.abort();
  expect(await cut).toBe("cut");
  held.release();
  expect(fake.left().reservedIps).toEqual(["192.0.2.1", "198.51.100.1"]);

  const next = await rig.reopen();
  const attached = await run(Promise.all(machines.map((machine) => attach(next, machine))));
  expect(attached.map(({ publicAddress }) => publicAddress).sort()).toEqual(["198.51.100.1", "198.51.100.2"]);
  await run(next.remove(machines, signal));
  await run(next.shared?.remove("c1", signal) ?? Promise.resolve([]));
  expect(fake.left()).toMatchObject({ projects: ["web"], reservedIps: ["192.0.2.1"], tags: [] });
});

test("an address that somebody gave to a droplet of their own is not taken back", async () => {
  await using rig = await openCloudRig();
  const { provider, fake, run } = rig;
  const [first, second] = await managersBeside(rig);
  if (!first || !second) throw new Error("nothing was made");
  const { publicAddress = "" } = await run(attach(provider, first));
  const address = fake.account.reservedIps.get(publicAddress);
  if (!address) throw new Error("it is not reserved");
  address.dropletId = Number(second.id);
  for (const { droplets } of fake.account.tags.values()) droplets.delete(Number(second.id));
  await expect(run(attach(provider, first))).rejects.toMatchObject({
    code: "provider.refused",
    message: `${publicAddress}, the reserved address of mg1, is assigned to another droplet`,
  });
});

test("more managers with reserved addresses than the account may have are found beforehand", async () => {
  await using rig = await openCloudRig();
  const managers = (count: number) =>
    specOf(Array.from({ length: count }, (_, index) => aCloudRequest(`mg${index}`, { role: "manager", options })));
  expect(await rig.run(rig.provider.check(managers(3), signal))).toEqual([]);
  expect(await rig.run(rig.provider.check(managers(5), signal))).toMatchObject([
    { message: "the account has a limit of 3 reserved IPs, but 5 managers need one each" },
  ]);
});
