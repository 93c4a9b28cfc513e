import { belt, type Finding, problem, unknown, warning } from "../../util/finding.ts";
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
  const { rejectsAtOnce } = deps;
  if (host === undefined || !rejectsAtOnce) return [];
  const checks = balancer.targets.flatMap(({ state, health }) => (state === "in" ? health : []));
  const asked = webPorts
    .filter((port) => checks.some((one) => one.port === port && one.status !== "unhealthy"))
    .map(async (port) => {
      let rejects: boolean | undefined = true;
      for (let left = tries; left > 0 && rejects; left -= 1) rejects = await rejectsAtOnce(host, port, signal);
      return { port, rejects };
    });
  const answers = await Promise.all(asked);
  const unreached = answers.flatMap(({ port, rejects }) => (rejects === undefined ? port : []));
  const untested = unreached.length > 0 ? [untestedHeaders(host, unreached)] : [];
  const ports = answers.flatMap(({ port, rejects }) => (rejects ? port : []));
  if (ports.length === 0) return untested;
  const message = `the balancer sends PROXY headers, and its clients on ${portsText(ports)} are turned away before their request`;
  const fix = spec.balancer?.proxyProtocol
    ? belt("cluster update balancer.proxyProtocol=false").explained("If the servers expect no such header: ")
    : belt("up");
  // Without the result of a check, there may be no server yet.
  const hasServer = checks.some(({ port, status }) => ports.includes(port) && status === "healthy");
  return [(hasServer ? problem : warning)("balancer.rejects-clients", "balancer", message, fix), ...untested];
}

function untestedHeaders(host: string, ports: readonly number[]): Finding {
  const message = `cannot tell whether the servers accept the balancer's PROXY header: no connection to ${portsText(ports)} of ${host}`;
  return unknown("balancer.header.unknown", "balancer", message, "send a request from a computer that can reach it");
}
