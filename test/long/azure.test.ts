import { type MachineRig, nothingLeft, openMachineRig } from "../support/clouds/azure/machine-rig.ts";
import { groupsIn, liveInZones, testKilledOrders, testRealSwarm } from "../support/clouds/real-swarm.ts";

const vms = "/resourceGroups/{group}/providers/Microsoft.Compute/virtualMachines/{name}";
const networks = "/resourceGroups/{group}/providers/Microsoft.Network";

const swarms = {
  name: "azure",
  nothingLeft,
  open: openMachineRig,
  orders: `PUT ${vms}`,
  besides: /oauth2/,
  failures: ({ cloud }: MachineRig) => cloud.subscription.failures,
  machines: ({ cloud }: MachineRig) => cloud.left().machines,
  least: {
    // Everything shared once, and one call a machine.
    up: {
      "PUT /resourceGroups/{group}": 1,
      [`PUT ${networks}/virtualNetworks/{name}`]: 1,
      [`PUT ${networks}/networkSecurityGroups/{name}`]: 2,
      [`PUT ${vms}`]: 7,
    },
    down: () => ({ [`DELETE ${vms}`]: 8, "DELETE /resourceGroups/{group}": 1 }),
  },
};

const inZones = {
  zones: [
    ["1", "1"],
    ["2", "2"],
    ["3", "3"],
  ],
  fill: ({ cloud }: MachineRig, isFull: boolean) =>
    cloud.decideFate(({ zone }) => (isFull && zone === "2" ? "no-room" : "well")),
  resize: {
    names: ["mg3"],
    size: "Standard_B4ms",
    calls: [`POST ${vms}/deallocate`, `PATCH ${vms}`, `POST ${vms}/start`],
  },
  keepsAddress: true,
} as const;

testRealSwarm(swarms, groupsIn(inZones), (shared) => liveInZones(shared, inZones));
testKilledOrders(swarms);
