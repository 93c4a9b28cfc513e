import { buildUserData, refuseSecrets, type UserDataParts } from "../cloud/user-data.ts";
import type { MachineRequest, ProviderContext } from "../provider.ts";
import type { ServiceCall } from "./api/client.ts";
import type { Build } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import { clusterTag, keyMark, metadataOf, nameTag } from "./marks.ts";
import type { Port } from "./network/ports.ts";
import { optionsOf, userDataLimit } from "./options.ts";
import { loginUser } from "./servers.ts";

/** One way to create a machine. */
export interface Candidate extends Build {
  readonly zone: string | undefined;
}

/** The version of Nova's API from which a boot volume can have a type. */
export const typedVolumes = { "openstack-api-version": "compute 2.67" };

/** The environment with the login's secret in it, wherever that came from, so that user data is searched for it. */
export async function withSecret({ env, client }: Cloud): Promise<ProviderContext["env"]> {
  return { ...env, "the OpenStack secret": (await client.login()).secret.reveal() };
}

/** The keys travel in the user data: Nova's key pairs belong to one user, whom other operators and a watcher need not be. */
export function userDataParts({
  name,
  options,
  authorizedKeys,
}: Pick<MachineRequest, "authorizedKeys" | "name" | "options">): Omit<UserDataParts, "hostKey"> {
  const { userData: own, containersReachMetadata } = optionsOf(options);
  const user = {
    name: loginUser,
    shell: "/bin/bash",
    sudo: "ALL=(ALL) NOPASSWD:ALL",
    ssh_authorized_keys: authorizedKeys.map((line) => line.trim()),
  };
  const parts = [
    `hostname: ${JSON.stringify(name)}\nprefer_fqdn_over_hostname: false\nmanage_etc_hosts: localhost`,
    // Only a part that replaces nothing adds to the lists of the user's own.
    `merge_how: dict(no_replace,recurse_list)+list(append)+str()\nusers: ${JSON.stringify(["default", user])}`,
  ];
  const more = parts.map((text) => ({ type: "text/cloud-config", text: `#cloud-config\n${text}\n` }));
  return { own, containersReachMetadata, more, limit: userDataLimit };
}

/** The user data of a machine, as Nova takes it. @throws BeltError `usage.invalid` */
export async function userDataOf(cloud: Cloud, request: MachineRequest): Promise<string> {
  const parts = userDataParts(request);
  refuseSecrets(parts.own, await withSecret(cloud), userDataLimit);
  return Buffer.from(buildUserData({ ...parts, hostKey: request.hostKey })).toString("base64");
}

/** The name that a server has at first. It is for people, and need not be unique. */
export function serverName({ clusterName, name }: MachineRequest): string {
  return `${clusterName}-${name}`;
}

/** What a server is ordered with, whatever its size and zone. */
export interface Provisions {
  readonly port: Port;
  readonly userData: string;
  readonly serverGroup: string | undefined;
}

/** The call that creates one server. For a count of servers, Nova silently makes only as many as the quota allows. */
export async function orderOf(
  { catalog, sites }: Cloud,
  request: MachineRequest,
  { size, flavor, image, bootGiB, zone, port, userData, serverGroup }: Candidate & Provisions,
  signal: AbortSignal,
): Promise<ServiceCall> {
  const { clusterId, clusterName, name, group, specHash } = request;
  const options = optionsOf(request.options);
  const { publicAddress, subnets } = await sites.site(request, signal);
  const hasZones = zone !== undefined || (await catalog.zones("compute", signal)).length > 1;
  const marks = metadataOf({
    clusterId,
    clusterName,
    name,
    group,
    specHash,
    image: options.image ?? image.id,
    imageId: image.id,
    size,
    flavor: flavor.name,
    key: keyMark(request),
    port: port.id,
    publicAddress,
    zoned: hasZones ? "yes" : "no",
  });
  const type = bootGiB && options.volumeType ? await catalog.volumeType(options.volumeType, signal) : undefined;
  const volume = {
    boot_index: 0,
    uuid: image.id,
    source_type: "image",
    destination_type: "volume",
    volume_size: bootGiB,
    volume_type: type,
    delete_on_termination: true,
  };
  const server = {
    name: serverName(request),
    flavorRef: flavor.id,
    ...(bootGiB === undefined ? { imageRef: image.id } : { block_device_mapping_v2: [volume] }),
    availability_zone: zone,
    networks: [{ port: port.id }],
    metadata: { ...options.metadata, ...marks },
    tags: [clusterTag(clusterId), nameTag(clusterName)],
    user_data: userData,
    // Without DHCP, a machine learns its address only from the drive.
    ...((options.configDrive || subnets.some(({ enable_dhcp }) => !enable_dhcp)) && { config_drive: true }),
  };
  return {
    service: "compute",
    method: "POST",
    path: "/servers",
    ...(type !== undefined && { headers: typedVolumes }),
    body: { server, ...(serverGroup !== undefined && { "os:scheduler_hints": { group: serverGroup } }) },
    doing: `create ${name} (${[flavor.name, zone ?? []].flat().join(", ")})`,
  };
}
