import type { UserDataLimit } from "../cloud/user-data.ts";

/** 32 KiB. Source: Hetzner's API reference, create a server. */
export const userDataLimit: UserDataLimit = {
  bytes: 32_768,
  cloud: "Hetzner",
  machines: "servers",
  option: "hetzner.userData",
};
