import { nothingLeft } from "../support/clouds/openstack/fake-openstack.ts";
import { openServerRig, type ServerRig } from "../support/clouds/openstack/server-rig.ts";
import { groupsIn, liveInZones, testKilledOrders, testRealSwarm } from "../support/clouds/real-swarm.ts";

const [nova, neutron] = ["/compute/v2.1", "/network/v2.0"];

const swarms = {
  name: "openstack",
  nothingLeft,
  open: openServerRig,
  orders: `POST ${nova}/servers`,
  failures: ({ cloud }: ServerRig) => cloud.project.failures,
  machines: ({ cloud }: ServerRig) => cloud.left().servers.map((name) => name.replace(/.*-/, "")),
  least: {
    // Everything shared once, and three calls a server.
    up: {
      [`POST ${neutron}/networks`]: 1,
      [`POST ${neutron}/subnets`]: 1,
      [`POST ${neutron}/routers`]: 1,
      [`PUT ${neutron}/routers/{id}/add_router_interface`]: 1,
      [`POST ${neutron}/security-groups`]: 1,
      [`POST ${neutron}/security-group-rules`]: 1,
      [`POST ${nova}/os-server-groups`]: 1,
      [`POST ${neutron}/ports`]: 7,
      [`POST ${neutron}/floatingips`]: 7,
      [`POST ${nova}/servers`]: 7,
    },
    down: () => ({
      [`DELETE ${nova}/servers/{id}`]: 8,
      [`DELETE ${neutron}/floatingips/{id}`]: 8,
      [`DELETE ${neutron}/ports/{id}`]: 8,
      [`DELETE ${nova}/os-server-groups/{id}`]: 1,
      [`DELETE ${neutron}/security-groups/{id}`]: 1,
      [`PUT ${neutron}/routers/{id}/remove_router_interface`]: 1,
      [`DELETE ${neutron}/routers/{id}`]: 1,
      [`DELETE ${neutron}/networks/{id}`]: 1,
    }),
  },
};

const action = `POST ${nova}/servers/{id}/action`;
const inZones = {
  zones: [
    ["az1", "az1"],
    ["az2", "az2"],
    ["az3", "az3"],
  ],
  fill: ({ cloud }: ServerRig, isFull: boolean) => {
    cloud.project.hasRoom = (_flavor, zone) => !(isFull && zone === "az2");
  },
  resize: { names: ["mg3"], size: "4gb", calls: [action, action, `POST ${nova}/servers/{id}/metadata`] },
  keepsAddress: true,
} as const;

testRealSwarm(swarms, groupsIn(inZones), (shared) => liveInZones(shared, inZones));
testKilledOrders(swarms);
