import { nothingLeft } from "../support/clouds/hetzner/fake-hetzner.ts";
import { openServerRig, type ServerRig } from "../support/clouds/hetzner/server-rig.ts";
import { groupsIn, liveInZones, testKilledOrders, testRealSwarm } from "../support/clouds/real-swarm.ts";

const swarms = {
  name: "hetzner",
  nothingLeft,
  open: openServerRig,
  orders: "POST /v1/servers",
  failures: ({ cloud }: ServerRig) => cloud.project.failures,
  machines: ({ cloud }: ServerRig) => cloud.left().servers.map((name) => name.replace(/-[^-]+$/, "")),
  least: {
    // Everything shared once, and one call a server.
    up: {
      "POST /v1/networks": 1,
      "POST /v1/ssh_keys": 1,
      "POST /v1/placement_groups": 1,
      "POST /v1/firewalls": 1,
      "POST /v1/servers": 7,
    },
    // A firewall can only be deleted once it is around nothing.
    down: () => ({
      "POST /v1/firewalls/{id}/actions/{action}": 1,
      "DELETE /v1/servers/{id}": 8,
      "DELETE /v1/networks/{id}": 1,
      "DELETE /v1/ssh_keys/{id}": 1,
      "DELETE /v1/placement_groups/{id}": 1,
      "DELETE /v1/firewalls/{id}": 1,
    }),
  },
};

const actions = "POST /v1/servers/{id}/actions/{action}";
const inZones = {
  zones: [
    ["fsn1", "fsn1"],
    ["nbg1", "nbg1"],
    ["hel1", "hel1"],
  ],
  fill: ({ cloud }: ServerRig, isFull: boolean) => {
    cloud.project.hasRoom = (_type, location) => !(isFull && location === "nbg1");
  },
  resize: { names: ["mg3"], size: "8gb", calls: [actions, actions, actions] },
  keepsAddress: true,
} as const;

testRealSwarm(swarms, groupsIn(inZones), (shared) => liveInZones(shared, inZones));
testKilledOrders(swarms);
