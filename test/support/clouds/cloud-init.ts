import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import type { CloudMachine } from "./hosts.ts";

/** Writes what a cloud tells a machine into a folder. Source: cloud-init's reference of the NoCloud data source. */
export async function writeSeed(seeds: string, machine: CloudMachine, userData = ""): Promise<void> {
  await mkdir(seeds, { recursive: true });
  const metaData = {
    "instance-id": machine.id,
    "local-hostname": machine.name,
    "public-keys": machine.authorizedKeys,
    ...machine.metaData,
  };
  await writeFile(path.join(seeds, "meta-data"), JSON.stringify(metaData));
  await writeFile(path.join(seeds, "user-data"), userData, { mode: 0o600 });
}

/** The settings of cloud-init in a machine's image. They allow no data source that asks the network. */
export function imageSettings({ user }: CloudMachine): string {
  return user === undefined ? rootSettings : userSettings(user);
}

/**
 * As DigitalOcean's images are set up: root logs in with the account's keys, and there is no other user unless the user data
 * makes one. The network is the machine's own. Source: cloud-init's reference of base configuration.
 */
const rootSettings = `datasource_list: [NoCloud, None]
disable_root: false
manage_etc_hosts: true
users: []
network: { config: disabled }
`;

/** As the images of EC2 are set up: one user logs in with the key pair, and root does not. */
function userSettings(name: string): string {
  const user = { name, shell: "/bin/bash", sudo: ["ALL=(ALL) NOPASSWD:ALL"], lock_passwd: true };
  return `datasource_list: [NoCloud, None]
disable_root: true
manage_etc_hosts: true
users: [default]
system_info: { default_user: ${JSON.stringify(user)} }
network: { config: disabled }
`;
}
