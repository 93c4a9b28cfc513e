import type { UserDataLimit } from "../cloud/user-data.ts";

/** Azure's limit for custom data, which carries the user data. Source: its reference of osProfile.customData. */
export const userDataLimit: UserDataLimit = {
  bytes: 65_535,
  cloud: "Azure",
  machines: "machines",
  option: "azure.userData",
};
