import { isIP } from "node:net";
import { z } from "zod";
import { parseIpv4Network } from "../../util/net/ipv4-network.ts";
import { parseIpv6Network } from "../../util/net/ipv6-network.ts";
import { DURATION, parseDurationMs } from "../../util/text/durations.ts";

const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const notLabel = "must be an RFC 1123 label: at most 63 lowercase letters, digits and hyphens, no hyphen at either end";

/** An RFC 1123 label in lowercase: the format of cluster, group and machine names. */
export const label = z.string().regex(LABEL, { error: notLabel });

/** How editors recognize a text with a range in it, which is expanded before the file is checked. */
const withRange = String.raw`.*(\[.+\]|\{.+\}|\.\.).*`;

/** The name of an existing host. */
export const hostName = z
  .string()
  .regex(LABEL, { error: notLabel })
  .meta({ pattern: `${LABEL.source}|^${withRange}$` });

/** The key of a node label. Keys that begin with `belt.` are reserved for beltkit. */
export const labelKey = z
  .string()
  .regex(/^(?!belt\.)/, {
    error: "must not begin with belt., which is reserved for beltkit",
    abort: true,
  })
  .min(1, { error: "must not be empty" });

/** A duration of at least one hour, such as `2160h` or `90d`. */
export const hours = z
  .string()
  .regex(DURATION, { error: "must be a duration such as 2160h or 90d", abort: true })
  .refine((text) => (parseDurationMs(text) ?? 0) >= 3_600_000, {
    error: "must be one hour or more, which is Docker's minimum",
  });

/** A duration of at least ten minutes, such as `6h`. */
export const interval = z
  .string()
  .regex(DURATION, { error: "must be a duration such as 6h or 1d", abort: true })
  .refine((text) => (parseDurationMs(text) ?? 0) >= 600_000, { error: "must be ten minutes or more" });

/** Any duration, such as `30s`. */
export const duration = z.string().regex(DURATION, { error: "must be a duration such as 30s or 5m" });

/** An engine version or its beginning: `29`, `29.10`, `29.1.0`; from 20.10 on. */
export const engineVersion = z
  .string()
  .regex(/^[0-9]{1,3}(?:\.[0-9]{1,3}){0,2}$/, {
    error: 'must be a version such as "29.1.0", or the beginning of one such as "29.1"',
    abort: true,
  })
  .refine(isSupported, { error: "is too old: beltkit works with Docker Engine 20.10 and later" });

/** An IPv4 network in CIDR notation without host bits. */
export const network = z
  .string()
  .refine((text) => parseIpv4Network(text) !== undefined, {
    error: "must be an IPv4 network such as 10.20.0.0/16",
    abort: true,
  })
  .refine((text) => parseIpv4Network(text)?.canonical === text, {
    error: (issue) =>
      `is an address inside a network, not a network: write ${parseIpv4Network(String(issue.input))?.canonical}`,
  });

/** An IPv4 or IPv6 network in CIDR notation without host bits: where traffic comes from. */
export const source = z
  .string()
  .refine((text) => canonicalNetwork(text) !== undefined, {
    error: "must be a network such as 203.0.113.7/32 or 2001:db8::/32",
    abort: true,
  })
  .refine((text) => canonicalNetwork(text) === text, {
    error: ({ input }) => {
      const right = canonicalNetwork(String(input));
      return String(input).includes(":")
        ? `is not the standard notation of this network: write ${right}`
        : `is an address inside a network, not a network: write ${right}`;
    },
  });

function canonicalNetwork(text: string): string | undefined {
  return (parseIpv4Network(text) ?? parseIpv6Network(text))?.canonical;
}

const zoneText = { error: "must be a zone as the provider names it, such as us-east-1a, a or 1" };

/** A zone as its provider names it: `a`, `us-east-1a`, `1`, `AZ_1`. The provider's own schema checks it further. */
export const zone = z.union([z.string().regex(/^[\w.-]{1,63}$/, zoneText), z.int(zoneText).min(1).max(9)], zoneText);

/** `private`, `public`, or a Linux interface name (at most 15 characters, no slash or space). */
export const advertise = z.string().regex(/^[^\s/]{1,15}$/, {
  error: "must be private, public, or the name of a network interface",
});

/** A login name, also one of a directory: `ops`, `Jane.Doe`, `jane@corp.example`, `CORP\jane`. */
export const userName = z
  .string()
  .regex(/^[A-Za-z0-9_][\w.@\\+-]{0,255}$/, { error: "must be a user name such as root or ubuntu" });

/** Jump hosts as for `ssh -J`, each optionally with user and port, separated by commas. */
export const jumpHosts = z.string().refine((text) => text.split(",").every((hop) => JUMP_HOST.test(hop)), {
  error: "must be a jump host such as ops@bastion.example or ops@bastion.example:2222; separate several with commas",
});

const JUMP_HOST = /^(?:[A-Za-z0-9_][\w.@\\+-]*@)?(?:\w[\w.-]*|\[[0-9A-Fa-f:.]+\])(?::\d{1,5})?$/;

const HOST = /^[A-Za-z0-9_][\w.:%-]{0,252}$/;

/** What SSH connects to: an address, a host name, or an alias of ssh_config(5). */
export const hostAddress = z
  .string()
  .regex(HOST, { error: "must be an address, or a host name from your SSH configuration" })
  .refine((text) => !/^\d+(\.\d+){3}$/.test(text) || isIP(text) !== 0, { error: "is not a valid IP address" })
  .meta({ pattern: `${HOST.source}|^${withRange}$` });

/** An IPv4 or IPv6 address. */
export const ipAddress = z
  .string()
  .refine((text) => isIP(text) !== 0 && !text.includes("%"), { error: "must be an IP address such as 10.0.0.11" });

/** The id of a node of a swarm. */
export const nodeId = z.string().regex(/^[a-z0-9]{25}$/, {
  error: "must be the id of a swarm node, 25 letters and digits, as docker node ls shows it",
});

/** Keys of daemon.json that beltkit sets itself, and the message for each. */
const OWNED_DAEMON_KEYS: Readonly<Record<string, string>> = {
  hosts: "beltkit sets where the engine listens; use engine.api",
  tls: "beltkit manages the engine's TLS settings; use engine.api",
  tlsverify: "beltkit manages the engine's TLS settings; use engine.api",
  tlscacert: "beltkit manages the engine's certificates",
  tlscert: "beltkit manages the engine's certificates",
  tlskey: "beltkit manages the engine's certificates",
};

/** More keys for daemon.json, except those that beltkit sets and those that swarm mode does not support. */
export const daemonKeys = z
  .record(z.string().min(1), z.unknown())
  .check((context) => {
    for (const [key, value] of Object.entries(context.value)) {
      const reason =
        key === "live-restore" && value === true ? "swarm mode does not support live-restore" : OWNED_DAEMON_KEYS[key];
      if (reason === undefined) continue;
      context.issues.push({ code: "custom", input: value, path: [key], message: `cannot be set here: ${reason}` });
    }
  })
  .meta({
    // Any value is valid. The second form lets belt cluster update reach default-network-opts.DRIVER.OPTION, and write it as text.
    additionalProperties: { anyOf: [{}, { additionalProperties: { additionalProperties: { type: "string" } } }] },
  });

function isSupported(version: string): boolean {
  const [major = 0, minor = Number.POSITIVE_INFINITY] = version.split(".").map(Number);
  return major > 20 || (major === 20 && minor >= 10);
}
