import type { ExistingParts } from "../../../src/conformance/index.ts";
import { openAwsRig } from "../aws.ts";
import { openAzureRig } from "../azure.ts";
import { openCloudRig } from "../digitalocean.ts";
import { openHetznerRig } from "../hetzner.ts";
import { openUsualRig } from "../openstack.ts";
import type { Rig } from "./all.ts";
import type { FakeAws } from "./aws/fake-aws.ts";
import type { FakeAzure } from "./azure/fake-azure.ts";
import type { FakeDigitalOcean } from "./digitalocean/fake-digitalocean.ts";
import type { FakeHetzner } from "./hetzner/fake-hetzner.ts";
import type { FakeOpenStack } from "./openstack/fake-openstack.ts";
import { addGroup } from "./openstack/security-groups.ts";

/** A firewall, or security group, that beltkit did not make. */
interface GivenFirewall {
  /** The option that names it, and one that names another, which does not exist. */
  readonly options: object;
  readonly wrong: object;
  /** Whether it exists, and whether it is around machines. */
  readonly state: ExistingParts["state"];
}

/** The same, as the conformance suite takes it. */
export function existingParts(open: () => GivenFirewall): ExistingParts {
  let given: GivenFirewall | undefined;
  return {
    use: (request) => {
      given ??= open();
      return { ...request, options: { ...Object(request.options), ...given.options } };
    },
    state: () => given?.state() ?? { isThere: false, isUsed: false },
  };
}

/** In EC2 there is an instance profile besides. */
export function givenByAws({ account }: FakeAws): GivenFirewall {
  const { groups, vpcs, instances } = account;
  const vpcId = vpcs.keys().next().value ?? "";
  groups.set("sg-0abc", { id: "sg-0abc", name: "office", vpcId, rules: [], tags: new Map(), createdMs: 0 });
  const isUsed = (): boolean =>
    [...instances.values()].some(
      ({ groupIds, profile, state }) => groupIds.includes("sg-0abc") && profile === "swarm" && state !== "terminated",
    );
  return {
    options: { vpc: "default", securityGroups: ["sg-0abc"], instanceProfile: "swarm" },
    wrong: { vpc: "default", securityGroups: ["sg-0bad"] },
    state: () => ({ isThere: groups.has("sg-0abc"), isUsed: isUsed() }),
  };
}

export function givenByAzure({ subscription }: FakeAzure): GivenFirewall {
  const { groups, resources } = subscription;
  groups.set("corp", { name: "corp", location: "eastus", tags: {}, state: "Succeeded" });
  const key = "corp/networksecuritygroups/office";
  resources.set(key, {
    kind: "networkSecurityGroups",
    group: "corp",
    name: "office",
    location: "eastus",
    tags: {},
    properties: {},
    madeMs: 0,
    readyMs: 0,
    goesWith: undefined,
  });
  const isUsed = (): boolean =>
    [...resources.values()].some(
      ({ kind, properties }) =>
        kind === "virtualNetworks" && JSON.stringify(properties).includes("/networkSecurityGroups/office"),
    );
  return {
    options: { securityGroup: "corp/office" },
    wrong: { securityGroup: "corp/offices" },
    state: () => ({ isThere: resources.has(key), isUsed: isUsed() }),
  };
}

export function givenByDigitalOcean({ account }: FakeDigitalOcean): GivenFirewall {
  const { firewalls } = account;
  const rules = { inbound: [], outbound: [], dropletIds: [], tags: [] };
  firewalls.set("f1", { id: "f1", createdMs: 0, name: "office", status: "succeeded", ...rules });
  return {
    options: { firewalls: ["office"] },
    wrong: { firewalls: ["offices"] },
    state: () => ({ isThere: firewalls.has("f1"), isUsed: (firewalls.get("f1")?.tags.length ?? 0) > 0 }),
  };
}

export function givenByHetzner({ project }: FakeHetzner): GivenFirewall {
  const { parts, servers } = project;
  parts.firewalls.set(7, { id: 7, name: "office", rules: [], applied_to: [] });
  return {
    options: { firewalls: ["office"] },
    wrong: { firewalls: ["offices"] },
    state: () => ({
      isThere: parts.firewalls.has(7),
      isUsed: [...servers.values()].some(({ firewalls }) => firewalls.includes(7)),
    }),
  };
}

export function givenByOpenStack({ project }: FakeOpenStack): GivenFirewall {
  const { id } = addGroup(project, { name: "office" });
  const { security_group: groups, port: ports } = project.items;
  return {
    options: { firewalls: ["office"] },
    wrong: { firewalls: ["offices"] },
    state: () => ({
      isThere: groups.has(id),
      isUsed: [...ports.values()].some(({ security_groups }) => security_groups.includes(id)),
    }),
  };
}

/** A cloud with such a firewall, by the clouds' names. */
export const givenFirewalls: Readonly<Record<string, () => Promise<GivenFirewall & { readonly rig: Rig }>>> = {
  aws: async () => within(await openAwsRig(), givenByAws),
  azure: async () => within(await openAzureRig(), givenByAzure),
  digitalocean: async () => within(await openCloudRig(), givenByDigitalOcean),
  hetzner: async () => within(await openHetznerRig(), givenByHetzner),
  openstack: async () => within(await openUsualRig(), givenByOpenStack),
};

function within<Fake, R extends Rig & { readonly fake: Fake }>(rig: R, given: (fake: Fake) => GivenFirewall) {
  return { rig, ...given(rig.fake) };
}
