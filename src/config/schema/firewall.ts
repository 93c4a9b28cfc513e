import { z } from "zod";
import { source } from "./schema-parts.ts";

/** Any source, as with `from: any`. */
export const anywhere = "0.0.0.0/0";

const port = z
  .union([z.int().min(1).max(65_535), z.string()])
  .refine((value) => parsePorts(String(value)) !== undefined, {
    error: "must be a port such as 80, a range such as 8000-8010, or either with a protocol, such as 53/udp",
  });

const publication = z.strictObject({
  ports: z
    .array(port)
    .min(1)
    .describe('The ports to open, such as 80, "8000-8010" or "53/udp". A port without a protocol is TCP.'),
  from: z
    .union([z.literal("any"), source, z.array(source).min(1)])
    .describe("Who may reach these ports: any, or networks such as 203.0.113.0/24 or 2001:db8::/32."),
  groups: z
    .array(z.string())
    .min(1)
    .optional()
    .describe("The groups on whose machines these ports are opened. Default: all groups."),
});

/** The `firewall` block of a cluster file. */
export const firewall = z.strictObject({
  operators: z
    .array(source)
    .default([])
    .describe(
      "The networks that may reach SSH (port 22), such as 203.0.113.7/32 or 2001:db8::/64. With engine.api set to operators, they may also reach the Docker API (port 2376).",
    ),
  publish: z
    .array(publication)
    .default([])
    .describe("The ports that are open to clients outside the cluster, such as 80 and 443 for a website."),
});

/** A port or a range of ports of one protocol, both ends included. */
export interface Ports {
  readonly protocol: "tcp" | "udp";
  readonly from: number;
  readonly to: number;
}

/** Reads `80`, `8000-8010` or `53/udp`; `undefined` for any other text. */
export function parsePorts(text: string): Ports | undefined {
  const match = /^(\d{1,5})(?:-(\d{1,5}))?(?:\/(tcp|udp))?$/.exec(text);
  if (!match) return undefined;
  const from = Number(match[1]);
  const to = Number(match[2] ?? match[1]);
  if (from < 1 || to > 65_535 || from > to) return undefined;
  return { protocol: match[3] === "udp" ? "udp" : "tcp", from, to };
}
