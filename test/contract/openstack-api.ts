import { describe, test } from "vitest";
import { describeIdentity } from "./openstack/identity.ts";
import { describeNetworks } from "./openstack/networks.ts";
import { describeOffer } from "./openstack/offer.ts";
import { openSandbox, type Sandbox, type Subject } from "./openstack/sandbox.ts";
import { describeSecurityGroups } from "./openstack/security-groups.ts";
import { describeServerActions } from "./openstack/server-actions.ts";
import { describeServers } from "./openstack/servers.ts";
import { describeVolumes } from "./openstack/volumes.ts";

/**
 * What belt relies on in OpenStack's API, and what it must guard against. A real cloud and the fake both pass. The project need not
 * be empty: each test looks only at what it has made, and removes that.
 *
 * @param reasonToSkip why there is no cloud, if there is none.
 */
export function describeOpenStackApi(open: () => Promise<Subject & AsyncDisposable>, reasonToSkip?: string): void {
  const it = test.extend<{ sandbox: Sandbox }>({
    sandbox: async ({ skip }, use) => {
      if (reasonToSkip) skip(reasonToSkip);
      await using subject = await open();
      await using sandbox = await openSandbox(subject, skip);
      await use(sandbox);
    },
  });
  describe("Keystone", () => describeIdentity(it));
  describe("what a cloud offers", () => describeOffer(it));
  describe("Neutron", () => describeNetworks(it));
  describe("security groups", () => describeSecurityGroups(it));
  describe("servers", () => describeServers(it));
  describe("actions on servers", () => describeServerActions(it));
  describe("volumes", () => describeVolumes(it));
}
