import { belt, type Finding, problem, warning } from "../../util/finding.ts";
import type { ClusterContext } from "../context.ts";
import { portsText } from "../traffic/in-service.ts";
import { clientHost, type FoundBalancer } from "./balancer.ts";

/** On other ports, a server may have its reasons to hang up on this client. */
const webPorts = [80, 443];

/** How many connections in a row must be rejected: they go to different targets. */
const tries = 3;

/** Finds the servers that take a balancer's PROXY header for a bad request. They still pass a check that only connects. */
export async function rejectedHeaders(
  { deps, spec }: Pick<ClusterContext, "deps" | "spec">,
  balancer: FoundBalancer,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const host = clientHost(balancer);
  if (host === undefined) return [];
  const checks = balancer.targets.flatMap(({ state, health }) => (state === "in" ? health : []));
  const asked = webPorts
    .filter((port) => checks.some((one) => one.port === port && one.status !== "unhealthy"))
    .map(async (port) => {
      for (let left = tries; left > 0; left -= 1) if (!(await deps.rejectsAtOnce?.(host, port, signal))) return [];
      return port;
    });
  const ports = (await Promise.all(asked)).flat();
  if (ports.length === 0) return [];
  const message = `the balancer sends PROXY headers, and its clients on ${portsText(ports)} are turned away before their request`;
  const fix = spec.balancer?.proxyProtocol
    ? belt("cluster update balancer.proxyProtocol=false").explained("If the servers expect no such header: ")
    : belt("up");
  // Without the result of a check, there may be no server yet.
  const hasServer = checks.some(({ port, status }) => ports.includes(port) && status === "healthy");
  return [(hasServer ? problem : warning)("balancer.rejects-clients", "balancer", message, fix)];
}
