import { expect, it, onTestFailed } from "vitest";
import { nothingLeft as nothingAtAws, openInstanceRig } from "../support/clouds/aws/instance-rig.ts";
import { nothingLeft as nothingAtAzure, openMachineRig } from "../support/clouds/azure/machine-rig.ts";
import { openCloudTestRig } from "../support/clouds/cloud-test-rig.ts";
import { nothingLeft as nothingAtOcean, openDropletRig } from "../support/clouds/digitalocean/droplet-rig.ts";
import { nothingLeft as nothingAtHetzner } from "../support/clouds/hetzner/fake-hetzner.ts";
import { openServerRig } from "../support/clouds/hetzner/server-rig.ts";
import { nothingLeft as nothingAtOpenStack } from "../support/clouds/openstack/fake-openstack.ts";
import { openServerRig as openOpenStackRig } from "../support/clouds/openstack/server-rig.ts";
import {
  disksAtAws,
  disksAtAzure,
  disksAtDigitalOcean,
  disksAtHetzner,
  disksAtOpenStack,
} from "../support/clouds/plugged-disks.ts";

// The command writes its own cluster file.
const file = { name: "unused", text: "" };
const priced = /Price with all machines: 0\.\d+ (EUR|USD) an hour\./;
const unpriced = /Price with all machines: unknown/;
const workers = ["node1", "node2"];
const openOpenStack = async () => openCloudTestRig(await openOpenStackRig(file), disksAtOpenStack);

const clouds = [
  {
    name: "aws",
    open: async () => {
      const timings = { activeMs: 2000, healthyMs: 1000, deregisteredMs: 500, releasedMs: 1000, volumeMs: 500 };
      return openCloudTestRig(await openInstanceRig({ ...file, timings }), disksAtAws);
    },
    nothingLeft: nothingAtAws,
    price: unpriced,
    balanced: workers,
  },
  {
    name: "azure",
    open: async () =>
      openCloudTestRig(await openMachineRig({ ...file, timings: { diskMs: 500, probeMs: 500 } }), disksAtAzure),
    nothingLeft: nothingAtAzure,
    price: unpriced,
    balanced: workers,
  },
  {
    name: "digitalocean",
    open: async () => {
      const timings = { balancerMs: 2000, balancerChangeMs: 500 };
      return openCloudTestRig(
        await openDropletRig({ ...file, block: ["image: docker"], timings }),
        disksAtDigitalOcean,
      );
    },
    nothingLeft: nothingAtOcean,
    price: priced,
    balanced: workers,
  },
  {
    name: "hetzner",
    open: async () => openCloudTestRig(await openServerRig(file), disksAtHetzner),
    nothingLeft: nothingAtHetzner,
    price: priced,
    balanced: workers,
  },
  {
    name: "openstack",
    open: openOpenStack,
    words: ["--next-size", "4gb"],
    nothingLeft: nothingAtOpenStack,
    price: unpriced,
    balanced: [], // HAProxy on a machine is the balancer
  },
];

it.each(clouds)(
  "the cloud test passes on $name, and leaves nothing",
  async ({ name, open, words = [], ...expected }) => {
    await using rig = await open();
    onTestFailed(() => console.error([...rig.failures].join("\n")));
    const { code, output } = await rig.start(["--yes", ...words]).ended;
    expect(code, output).toBe(0);
    expect(output).toMatch(expected.price);
    const report = await rig.report();
    process.stdout.write(report);
    expect(report).toContain(`# Cloud test of ${name}: passed`);
    expect(report).toMatch(/replace a machine with a disk \| passed .* replaced by one of/);
    expect([...rig.answering].sort()).toEqual(expected.balanced);
    expect(rig.cloud.left()).toEqual(expected.nothingLeft);
    expect(rig.disks()).toEqual([]);
    expect(await rig.folders()).toEqual([]);
  },
);

it("without a second size, the worker is removed and created again, and finds its disk", async () => {
  await using rig = await openOpenStack();
  const { code, output } = await rig.start(["--yes"]).ended;
  expect(code, output).toBe(0);
  expect(await rig.report()).toMatch(/replace a machine with a disk \| passed .* removed and created again/);
  expect(rig.cloud.left()).toEqual(nothingAtOpenStack);
});
