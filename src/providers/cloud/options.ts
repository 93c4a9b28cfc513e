import { z } from "zod";
import { parseIpv4Network } from "../../util/net/ipv4-network.ts";
import { readsAsUserData } from "./user-data.ts";

/** Options that all clouds have. */
export const commonOptions = {
  publicAddress: z
    .boolean()
    .default(true)
    .describe(
      "Whether machines have public addresses. Machines without a public address are reachable only through ssh.jump or a VPN.",
    ),
  userData: z
    .string()
    .refine(readsAsUserData, {
      error: 'must begin with a line that cloud-init recognizes: "#cloud-config", "#!", or a MIME header',
    })
    .optional()
    .describe(
      "User data for cloud-init on each machine's first boot, in addition to beltkit's own. It must not contain secrets.",
    ),
};

/** The option with fallback sizes; `defaults` are the plugin's `defaultFallbacks`. */
export function otherSizesOption(size: z.ZodString, defaults: readonly string[] = []) {
  const usual =
    defaults.length === 0 ? "" : ` Default: ${defaults.join(", ")} for machines that have no size in the cluster file.`;
  return z
    .array(size)
    .default([])
    .describe(`Fallback sizes, tried in this order if the requested size is sold out.${usual}`);
}

/** Whether containers reach the cloud's metadata service; `what` ends the sentence with what it reveals. */
export function reachesMetadata(what: string) {
  return z
    .boolean()
    .default(false)
    .describe(`Whether containers can reach the metadata service at 169.254.169.254, ${what}.`);
}

/** The address range of a private network, in canonical form, such as `example`; its prefix is from 16 to `longest`. */
export function privateRange(longest: number, example = "10.10.0.0/20") {
  const reads = (text: string): boolean => {
    const network = parseIpv4Network(text);
    const isPrivate = /^(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.)/.test(text);
    return network?.canonical === text && isPrivate && network.prefix >= 16 && network.prefix <= longest;
  };
  return z.string().refine(reads, { error: `must be a private network such as ${example}, from /16 to /${longest}` });
}
