import { isIP } from "node:net";
import { isDirect } from "../../ssh/openssh/carrier.ts";
import type { OwnHost } from "../../ssh/openssh/own-host.ts";
import type { SshSettings } from "../../ssh/openssh/settings.ts";
import type { HostEntry } from "../hosts.ts";

/** The operator's SSH access to a host in the cluster file. */
export function wayTo({ address, user, port, jump }: Pick<HostEntry, "address" | "user" | "port" | "jump">): OwnHost {
  return { address, user, port, jump };
}

/** The public address, if it is written as an address: names are for SSH to resolve. */
export function publicAddressOf(settings: SshSettings): string | undefined {
  return isIP(settings.hostname) === 0 || !isDirect(settings) ? undefined : settings.hostname;
}
