import { X509Certificate } from "node:crypto";
import { expect, it } from "vitest";
import {
  type InstanceRig,
  type InstanceRigOptions,
  nothingLeft,
  openInstanceRig,
} from "../support/clouds/aws/instance-rig.ts";
import { groupsIn, liveInZones, testKilledOrders, testRealSwarm } from "../support/clouds/real-swarm.ts";

const alive = ({ cloud }: InstanceRig) =>
  [...cloud.account.instances.values()].filter(({ state }) => state !== "terminated");

const swarms = {
  name: "aws",
  nothingLeft,
  orders: "RunInstances",
  besides: /^CreateTags$/, // names for people, one an instance
  // Machines are seen late: those of a killed command most of all.
  open: (file: InstanceRigOptions) =>
    openInstanceRig({ ...file, ...(file.name.includes("kill") ? { timings: { seenMs: 3000 } } : {}) }),
  failures: ({ cloud }: InstanceRig) => cloud.account.failures,
  machines: (rig: InstanceRig) => alive(rig).map(({ tags }) => tags.get("belt:names") ?? ""),
  least: {
    // Everything shared once, and one call for each group and zone.
    up: {
      CreateVpc: 1,
      CreateSubnet: 3,
      CreateInternetGateway: 1,
      AttachInternetGateway: 1,
      CreateRoute: 1,
      ImportKeyPair: 1,
      CreateSecurityGroup: 1,
      AuthorizeSecurityGroupIngress: 1,
      RunInstances: 6,
    },
    // One call for all instances, and one for each thing that they shared.
    down: () => ({
      TerminateInstances: 1,
      DeleteSecurityGroup: 1,
      DeleteSubnet: 3,
      DetachInternetGateway: 1,
      DeleteInternetGateway: 1,
      DeleteVpc: 1,
      DeleteKeyPair: 1,
    }),
  },
};

const inZones = {
  zones: [
    ["a", "us-east-1a"],
    ["b", "us-east-1b"],
    ["c", "us-east-1c"],
  ],
  fill: ({ cloud }: InstanceRig, isFull: boolean) =>
    cloud.decideRoom((zone) => (isFull && zone.endsWith("b") ? 0 : Number.POSITIVE_INFINITY)),
  resize: {
    names: ["mg1", "mg2", "mg3"],
    size: "4gb",
    calls: ["StopInstances", "ModifyInstanceAttribute", "StartInstances"],
  },
  keepsAddress: false,
} as const;

// Each start gives a machine another public address, for which its engine needs another certificate.
const text = `engine: { api: operators }\n${groupsIn(inZones)}`;

testRealSwarm(swarms, text, (shared) => {
  liveInZones(shared, inZones);

  it("have engines that prove to be at the public addresses that they have now", async () => {
    for (const { name, publicAddress } of await shared.rig().list()) {
      const certificate = await shared.rig().machine(name).run("cat", "/etc/docker/beltkit/server-cert.pem");
      expect(new X509Certificate(certificate).checkIP(publicAddress ?? ""), name).toBe(publicAddress);
    }
  });
});
testKilledOrders(swarms);
