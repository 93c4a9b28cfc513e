import { reservesAddress } from "../cloud/addresses.ts";
import { nameFor } from "../cloud/names.ts";
import { buildUserData, refuseSecrets } from "../cloud/user-data.ts";
import type { MachineRequest, PlannedMachine } from "../provider.ts";
import type { VmBody } from "./api/sdk.ts";
import { type Candidate, requestedSize } from "./candidates.ts";
import { buildOf } from "./catalog.ts";
import type { ImageReference } from "./images.ts";
import { networkId, subnetId, subnetRef } from "./network/networks.ts";
import { type AzureOptions, optionsOf, userDataLimit } from "./options.ts";
import { tagsFor } from "./tags.ts";

/** Everything needed to create a machine. */
export interface Order {
  readonly request: MachineRequest;
  readonly candidate: Candidate;
  /** Distinguishes the machines of this call from those of all others. */
  readonly call: string;
  readonly image: ImageReference;
  readonly subscription: string;
  readonly resourceGroup: string;
}

/** All tags of a machine: those that mark it as one, and the user's own. */
export function tagsOf({ request, call, candidate, image: reference }: Order): Record<string, string> {
  const { image, user, publicAddress, tags } = optionsOf(request.options);
  const { clusterId, clusterName, group, specHash } = request;
  const size = requestedSize(request);
  const insteadOf = candidate.size === size ? undefined : candidate.size;
  const marks = { clusterId, clusterName, group, specHash, image, build: buildOf(reference), size, insteadOf, user };
  return { ...tags, ...tagsFor({ ...marks, isPrivate: !publicAddress, call }) };
}

/**
 * The body of a machine's PUT. The disk, interface and public address are created and deleted with the machine. User data is sent
 * as custom data, which the metadata address does not serve. Source: Azure's REST reference, Virtual Machines, Create Or Update.
 */
export function bodyOf(order: Order, env: Readonly<Record<string, string | undefined>>): VmBody {
  const { request, candidate, image } = order;
  const options = optionsOf(request.options);
  const { diskType, diskGiB, spot, location } = options;
  return {
    location,
    tags: tagsOf(order),
    ...(candidate.zone === undefined ? {} : { zones: [candidate.zone] }),
    hardwareProfile: { vmSize: candidate.size },
    storageProfile: {
      imageReference: { ...image },
      osDisk: {
        createOption: "FromImage",
        deleteOption: "Delete",
        managedDisk: { storageAccountType: diskType },
        ...(diskGiB === undefined ? {} : { diskSizeGB: diskGiB }),
      },
    },
    osProfile: osProfileOf(request, options, env),
    networkProfile: hasSeparateInterface(request) ? separateNetwork(order) : inlineNetwork(order),
    ...(spot ? { priority: "Spot", evictionPolicy: "Deallocate", billingProfile: { maxPrice: -1 } } : {}),
  };
}

/** Whether a machine's public address outlives it. */
export function keepsAddress(machine: PlannedMachine): boolean {
  return reservesAddress(machine, optionsOf(machine.options));
}

/** Whether the interface is created before the machine: an address that exists already cannot be in the machine's own call. */
export function hasSeparateInterface(machine: PlannedMachine): boolean {
  return optionsOf(machine.options).interfaces === "separate" || keepsAddress(machine);
}

/** The names of a machine's parts. */
export function partNames(name: string): { readonly nic: string; readonly ip: string } {
  return { nic: `${name}-nic`, ip: `${name}-ip` };
}

/**
 * Azure accepts only some types of keys and requires one; the cluster's own key is of such a type. All others are installed by
 * cloud-init.
 */
function osProfileOf(
  request: MachineRequest,
  { user, userData, containersReachMetadata }: AzureOptions,
  env: Readonly<Record<string, string | undefined>>,
): NonNullable<VmBody["osProfile"]> {
  refuseSecrets(userData, env, userDataLimit);
  const [own = "", ...others] = request.authorizedKeys;
  const parts = {
    hostKey: request.hostKey,
    own: userData,
    containersReachMetadata,
    authorizedKeys: others,
    limit: userDataLimit,
  };
  return {
    computerName: request.name,
    adminUsername: user,
    customData: Buffer.from(buildUserData(parts)).toString("base64"),
    linuxConfiguration: {
      disablePasswordAuthentication: true,
      ssh: { publicKeys: [{ path: `/home/${user}/.ssh/authorized_keys`, keyData: own.trim() }] },
    },
  };
}

/** The interface and the public address inside the machine's own PUT: one call instead of three. */
function inlineNetwork(order: Order): NonNullable<VmBody["networkProfile"]> {
  const { request } = order;
  const names = partNames(request.name);
  const tags = tagsOf(order);
  const publicAddress = {
    name: names.ip,
    deleteOption: "Delete",
    publicIPAllocationMethod: "Static",
    tags,
    sku: { name: "Standard", tier: "Regional" },
  };
  const { publicAddress: isPublic } = optionsOf(request.options);
  return {
    networkApiVersion: "2022-11-01",
    networkInterfaceConfigurations: [
      {
        name: names.nic,
        primary: true,
        deleteOption: "Delete",
        tags,
        networkSecurityGroup: { id: securityGroupId(order) },
        ipConfigurations: [
          {
            name: "primary",
            primary: true,
            subnet: { id: subnetOf(order) },
            ...(isPublic ? { publicIPAddressConfiguration: publicAddress } : {}),
          },
        ],
      },
    ],
  };
}

function separateNetwork({ request, subscription, resourceGroup }: Order): NonNullable<VmBody["networkProfile"]> {
  const id = networkId(subscription, resourceGroup, `networkInterfaces/${partNames(request.name).nic}`);
  return { networkInterfaces: [{ id, primary: true, deleteOption: "Delete" }] };
}

/** The id of the security group around a machine. */
export function securityGroupId({ request, subscription, resourceGroup }: Order): string {
  const name = nameFor(request, request.group);
  return networkId(subscription, resourceGroup, `networkSecurityGroups/${name}`);
}

/** The id of a machine's subnet. */
export function subnetOf({ request, subscription, resourceGroup }: Order): string {
  return subnetId(subscription, subnetRef(request, resourceGroup));
}
