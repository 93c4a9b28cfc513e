import type { ClusterSpec } from "../../config/types.ts";

/**
 * Whether the file's firewall lets clients or the balancer reach a published port. Pure.
 *
 * @param groups for a port in host mode, those that its tasks run in. The routing mesh answers on every node.
 */
export function opensPort(
  { firewall, balancer }: Pick<ClusterSpec, "firewall" | "balancer">,
  { port, protocol }: { readonly port: number; readonly protocol: string },
  groups: readonly string[],
): boolean {
  const balanced = (balancer?.ports ?? [])
    .flatMap(({ to, check }) => [to, check.port])
    .map((one) => ({ protocol: "tcp", from: one, to: one, groups: balancer?.groups ?? [] }));
  return [...(firewall?.publish ?? []), ...balanced]
    .filter((rule) => rule.protocol === protocol && rule.from <= port && port <= rule.to)
    .some((rule) => groups.length === 0 || rule.groups.some((group) => groups.includes(group)));
}
