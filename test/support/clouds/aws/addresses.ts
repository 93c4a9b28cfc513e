import { type Action, done, tagSet } from "./action.ts";
import { filtered } from "./filters.ts";
import { invalid } from "./refusal.ts";
import { type Account, type Address, mustFind, nextId, seen, tagsIn } from "./state.ts";

/** How many an account has in a region, unless it asks for more. Source: EC2's user guide. */
const mostAddresses = 5;
const unknown = "InvalidAllocationID.NotFound";

/** Elastic addresses. One that an instance has cannot be released; it comes free when the instance is terminated. */
export const addressActions: Readonly<Record<string, Action>> = {
  DescribeAddresses: (account, query) => ({
    addressesSet: filtered<Address>(query, seen(account, account.addresses), {
      values: { "allocation-id": ({ id }) => [id] },
      tags: ({ tags }) => tags,
    }).map(({ id, publicIp, instanceId, tags }) => ({
      allocationId: id,
      publicIp,
      domain: "vpc",
      tagSet: tagSet(tags),
      ...(instanceId === undefined ? {} : { instanceId, associationId: `eipassoc-${id.slice(9)}` }),
    })),
  }),
  AllocateAddress: (account, query) => {
    if (account.addresses.size >= mostAddresses)
      throw invalid("AddressLimitExceeded", "The maximum number of addresses has been reached.");
    const id = nextId(account, "eipalloc");
    const publicIp = `198.51.100.${account.counters.id % 250}`;
    const tags = tagsIn(query, "elastic-ip");
    account.addresses.set(id, { id, publicIp, tags, createdMs: account.agenda.nowMs(), instanceId: undefined });
    return { allocationId: id, publicIp, domain: "vpc" };
  },
  AssociateAddress: (account, query) => {
    const address = mustFind(account, account.addresses, query.text("AllocationId"), unknown);
    const instance = account.instances.get(query.text("InstanceId"));
    if (!instance) throw invalid("InvalidInstanceID.NotFound", "The instance ID does not exist");
    if (instance.state !== "running" && instance.state !== "stopped")
      throw invalid("InvalidInstanceID", `The pending instance '${instance.id}' is not in a valid state`);
    const former = elasticOf(account, instance.id);
    if (former) former.instanceId = undefined;
    address.instanceId = instance.id;
    return { ...done, associationId: `eipassoc-${address.id.slice(9)}` };
  },
  ReleaseAddress: (account, query) => {
    const { id, instanceId, publicIp } = mustFind(account, account.addresses, query.text("AllocationId"), unknown);
    if (instanceId !== undefined) throw invalid("InvalidIPAddress.InUse", `Address ${publicIp} is in use.`);
    account.addresses.delete(id);
    return done;
  },
};

/** The elastic address that an instance has. */
export function elasticOf({ addresses }: Account, instanceId: string): Address | undefined {
  return [...addresses.values()].find((one) => one.instanceId === instanceId);
}
