import { isIPv4 } from "node:net";
import type { BalancerAddress, BalancerStatus, TargetStatus } from "../../core/health/balancer.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { briefNames, gather } from "./many.ts";
import { table } from "./table.ts";

/** What to connect to: a balancer's name, or else its IPv4 addresses, or else its others. */
export function reachedAt({ hostname, addresses }: BalancerAddress): readonly string[] {
  if (hostname !== undefined) return [hostname];
  const ipv4 = addresses.filter((address) => isIPv4(address));
  return ipv4.length > 0 ? ipv4 : addresses;
}

/** A balancer in one line, then one row for its targets that are alike. */
export function balancerText(status: BalancerStatus, width?: number): string {
  if (status.kind !== "found") return `balancer: ${status.kind}\n`;
  const ports = status.ports.map(({ port, to }) => (port === to ? `${port}/tcp` : `${port}/tcp to ${to}`));
  const head = `balancer: ${reachedAt(status).join(", ") || "no address yet"} (${ports.join(", ") || "no ports"})\n`;
  const rows = gather(status.targets, (one) => ({ name: one.name, kind: one.state, text: healthText(one) })).map(
    ({ first, names }) => [first.state, briefNames(names), healthText(first)],
  );
  return rows.length === 0 ? head : `${head}${table(["TRAFFIC", "TARGETS", "HEALTH"], rows, width)}`;
}

/** `healthy`, or `healthy on 80; unhealthy on 443 (connection refused)`. */
function healthText({ health }: TargetStatus): string {
  const results = Map.groupBy(health, ({ status, detail }) => (status === "healthy" ? status : `${status} ${detail}`));
  const parts = [...results.values()].flatMap((same) => {
    const [first] = same;
    if (!first) return [];
    const ports = results.size === 1 ? "" : ` on ${same.map(({ port }) => port).join(", ")}`;
    const why = first.status !== "healthy" && first.detail ? ` (${visibleLine(first.detail)})` : "";
    return `${first.status}${ports}${why}`;
  });
  return parts.join("; ") || "-";
}
