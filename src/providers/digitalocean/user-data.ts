import type { UserDataLimit, UserDataParts } from "../cloud/user-data.ts";

/** 64 KiB. Source: DigitalOcean's API reference. */
const limit: UserDataLimit = {
  bytes: 65_536,
  cloud: "DigitalOcean",
  machines: "droplets",
  option: "digitalocean.userData",
};

/**
 * The image with Docker has a firewall that refuses SSH for half a minute after six attempts, and belt tries more often while a
 * droplet boots. Runs before sshd starts.
 */
const unlimitedSsh = `#!/bin/sh
if grep -qs '^### tuple ### limit tcp 22 ' /etc/ufw/user.rules; then ufw allow 22/tcp; fi
`;

/** What the user data of every droplet has in common. */
export const always: Pick<UserDataParts, "limit" | "more"> = {
  limit,
  more: [{ type: "text/cloud-boothook", text: unlimitedSsh }],
};
