import { createHash } from "node:crypto";

/** The only login of simulated machines and of given hosts: root is refused, and nothing listens on port 22. */
export const login = { user: "deploy", port: 2202 } as const;

/** The host name of such a machine. It shares neither text nor order with belt's name. */
export function hostnameOf(name: string): string {
  return `srv-${createHash("sha256").update(name).digest().readUInt32BE()}`;
}
