import { BlockList, isIP } from "node:net";
import { BeltError } from "../../util/errors.ts";

const loopback = new BlockList();
loopback.addSubnet("127.0.0.0", 8, "ipv4");
loopback.addAddress("::1", "ipv6");

/**
 * Whether nobody on the way can read what is sent to a URL: it is https, or http to an address of this host itself. The only such
 * host name is `localhost` (https://www.rfc-editor.org/rfc/rfc6761#section-6.3).
 */
export function isPrivateWay({ protocol, hostname }: Pick<URL, "protocol" | "hostname">): boolean {
  if (protocol !== "http:") return protocol === "https:";
  const address = hostname.replace(/^\[(.*)\]$/, "$1");
  const family = isIP(address);
  return family === 0 ? address === "localhost" : loopback.check(address, family === 4 ? "ipv4" : "ipv6");
}

/**
 * The URL in a variable that points to another API endpoint.
 *
 * @throws BeltError `usage.invalid` for an invalid URL, or one that would send credentials in the clear.
 */
export function safeEndpoint(variable: string, text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url && isPrivateWay(url) && url.username === "" && url.password === "") return text;
  throw new BeltError("usage.invalid", `${variable} is not an https:// URL`, {
    reason: "setting",
    hint: `Unset it, or: export ${variable}=https://proxy.example.com`,
  });
}
