import { z } from "zod";
import { waitFor } from "../../../util/async/wait.ts";
import { BeltError } from "../../../util/errors.ts";
import { unlessCode } from "../../cloud/api/fault.ts";
import { tenantOf } from "../../cloud/names.ts";
import type { Balancer, BalancerDriver, BalancerSpec } from "../../resources/balancer.ts";
import type { ResourceProblem, ResourceScope } from "../../resources/resource.ts";
import { onceSeen } from "../api/client.ts";
import { notFound } from "../api/errors.ts";
import { listNlbs, loadParts, type Nlb, nlbName, nlbSchema, type Parts } from "../balancer/parts.ts";
import {
  balancerTags,
  ensurePorts,
  forwardingOf,
  groupAttributes,
  groupKeys,
  removeGroups,
  removeListeners,
} from "../balancer/ports.ts";
import { openTargets } from "../balancer/targets.ts";
import type { Cloud } from "../cloud.ts";
import { removeGroup } from "../network/security-groups.ts";
import { optionsOf } from "../options.ts";
import { balancerGroupFor, formerBalancerGroup } from "./firewall.ts";

/** A network load balancer, with a listener and a target group for each port. */
export function balancerDriver(cloud: Cloud): BalancerDriver {
  return {
    isNamed: true,
    // It is billed, but no API that belt calls has prices.
    check: async (scope, { spec, targets }) => ({
      problems: problemsOf(scope, spec, targets),
      ...(schemeFor(scope) === "internal" && !spec.proxyProtocol && { warnings: [selfCallWarning(spec)] }),
      price: {},
    }),
    find: (scope, signal) => find(cloud, scope, signal),
    ensure: (scope, { spec }, signal) => ensure(cloud, scope, spec, signal),
    ...openTargets(cloud),
    remove: (clusterId, signal) => remove(cloud, clusterId, signal),
  };
}

/** The limits of a balancer that works across zones. Source: the user guide of Network Load Balancers, quotas. */
const most = { ports: 50, registrations: 500 } as const;
/** Without this attribute, a zone whose targets are all out of service drops the connections that clients still make to it. */
const crossZone = "load_balancing.cross_zone.enabled";
const activeWithinMs = 10 * 60_000;

/** A target drops a packet that arrives with its own address as the source. */
function selfCallWarning({ groups }: BalancerSpec): string {
  return `connections from ${groups.join(", ")} to the internal balancer time out whenever AWS sends them back to the same machine; from there, call services by their names in the swarm, or use balancer.proxyProtocol`;
}

function problemsOf(
  { planned, machines }: ResourceScope,
  { size, ports }: BalancerSpec,
  targets: number,
): readonly ResourceProblem[] {
  const problems: ResourceProblem[] = [];
  if (planned.length + machines.length === 0)
    problems.push({
      key: ["balancer"],
      message:
        "a balancer on AWS stands in the subnets of the cluster's machines, and the cluster file has no machine there",
      hint: "Add a machine, or remove the key balancer.",
    });
  if (size !== undefined)
    problems.push({
      key: ["balancer", "size"],
      message: `there is no balancer of the size ${size} on AWS: a network load balancer grows by itself`,
      hint: "Remove balancer.size from the cluster file.",
    });
  if (ports.length > most.ports)
    problems.push({
      key: ["balancer", "ports"],
      message: `a balancer on AWS takes at most ${most.ports} ports, and the cluster file has ${ports.length}`,
      hint: "List fewer ports in balancer.ports.",
    });
  if (targets * ports.length > most.registrations)
    problems.push({
      key: ["balancer", "groups"],
      message: `a balancer on AWS takes at most ${most.registrations} targets, and ${targets} machines count as ${targets * ports.length}: once for each port`,
      hint: "Name a smaller group in balancer.groups: the routing mesh reaches the tasks on all other nodes.",
    });
  return problems;
}

async function find(cloud: Cloud, scope: ResourceScope, signal: AbortSignal): Promise<Balancer | undefined> {
  const parts = await loadParts(cloud.elb(), scope.clusterId, signal);
  if (parts.nlb) return balancerOf(scope, parts.nlb, parts);
  if (scope.balancer) return undefined;
  // What a killed removal left still counts, so that the next command finishes it.
  const id =
    parts.idle[0]?.TargetGroupArn ?? (await formerBalancerGroup(cloud.client, scope.clusterId, signal))?.GroupId;
  return id === undefined ? undefined : { id, name: nlbName(scope), addresses: [], ports: [], proxyProtocol: false };
}

function balancerOf(scope: ResourceScope, nlb: NonNullable<Parts["nlb"]>, { listeners, idle }: Parts): Balancer {
  const spec = scope.balancer;
  const own = listeners.flatMap(({ port, group }) => (group ? { port, group } : []));
  const wanted = spec && groupAttributes(spec);
  const differs = (key: string): boolean =>
    wanted !== undefined && own.some(({ group }) => group.attributes[key] !== wanted[key]);
  const hasProxy = own.some(({ group }) => group.attributes[groupKeys.proxy] === "true");
  const pending = [
    nlb.State.Code === "provisioning" && "wait until the balancer is active",
    nlb.attributes[crossZone] !== "true" && "let the balancer send connections across zones",
    differs(groupKeys.delay) && `keep connections to a drained target for ${wanted?.[groupKeys.delay]} s`,
    differs(groupKeys.source) &&
      !differs(groupKeys.proxy) &&
      "correct the source address that the balancer's targets see",
    idle.length > 0 && "remove the balancer's unused target groups",
  ].filter((line) => line !== false);
  const unfit = whyUnfit(scope, nlb);
  return {
    id: nlb.LoadBalancerArn,
    name: nlb.LoadBalancerName,
    addresses: [],
    hostname: { name: nlb.DNSName.toLowerCase(), aliasZone: nlb.CanonicalHostedZoneId },
    ports: own.map(({ port, group }) => ({ port, ...forwardingOf(group) })),
    // If the ports disagree, the change is not finished.
    proxyProtocol: spec && differs(groupKeys.proxy) ? !spec.proxyProtocol : hasProxy,
    pending,
    ...(unfit === undefined ? {} : { unfit }),
  };
}

function whyUnfit(scope: ResourceScope, nlb: Nlb): string | undefined {
  if (nlb.State.Code === "failed") return `AWS could not set it up (${nlb.State.Reason ?? "no reason given"})`;
  const scheme = schemeFor(scope);
  return nlb.Scheme === scheme
    ? undefined
    : `it is ${nlb.Scheme}, and aws.publicAddress asks for one that is ${scheme}`;
}

/** The subnets of machines without public addresses have no internet gateway, so no client could reach a public balancer in them. */
function schemeFor(scope: ResourceScope): "internal" | "internet-facing" {
  return optionsOf(tenantOf(scope).options).publicAddress ? "internet-facing" : "internal";
}

async function ensure(cloud: Cloud, scope: ResourceScope, spec: BalancerSpec, signal: AbortSignal): Promise<Balancer> {
  const elb = cloud.elb();
  const parts = await loadParts(elb, scope.clusterId, signal);
  const taken = parts.listeners.find(({ port, group }) => !group && spec.ports.some((one) => one.port === port));
  if (taken)
    throw new BeltError(
      "provider.refused",
      `port ${taken.port} of the balancer has a listener that belt did not create`,
      {
        hint: `Remove the port from balancer.ports, or the listener: aws elbv2 delete-listener --listener-arn ${taken.arn}`,
      },
    );
  const nlb = parts.nlb ?? (await create(cloud, scope, spec, signal));
  if (parts.nlb?.attributes[crossZone] !== "true") {
    const input = { LoadBalancerArn: nlb.LoadBalancerArn, Attributes: [{ Key: crossZone, Value: "true" }] };
    await onceSeen(cloud.clock, signal, () =>
      elb.change("modifyLoadBalancerAttributes", input, "change the balancer", signal),
    );
  }
  await ensurePorts(cloud, { tenant: tenantOf(scope), spec, nlb }, parts, signal);
  await untilActive(cloud, nlb, signal);
  const { LoadBalancerArn: id, LoadBalancerName: name, DNSName, CanonicalHostedZoneId: aliasZone } = nlb;
  const { ports, proxyProtocol } = spec;
  return { id, name, addresses: [], hostname: { name: DNSName.toLowerCase(), aliasZone }, ports, proxyProtocol };
}

/** Creates the balancer in the zones of its targets, since each zone has a public address that is billed. `add` enables further ones. */
async function create(cloud: Cloud, scope: ResourceScope, { groups }: BalancerSpec, signal: AbortSignal): Promise<Nlb> {
  const tenant = tenantOf(scope);
  const ofTargets = scope.machines.flatMap(({ group, zone }) => (groups.includes(group) ? (zone ?? []) : []));
  const anyZone = async () => [...(await cloud.networks.networkFor(tenant, signal)).subnets.keys()].sort().slice(0, 1);
  const zones = ofTargets.length > 0 ? [...new Set(ofTargets)].sort() : await anyZone();
  const input = {
    Name: nlbName(scope),
    Type: "network" as const,
    Scheme: schemeFor(scope),
    Subnets: [...(await cloud.networks.subnetsIn(tenant, zones, signal))],
    SecurityGroups: [await balancerGroupFor(cloud, tenant, signal)],
    Tags: balancerTags(tenant),
  };
  const schema = z.object({ LoadBalancers: z.tuple([nlbSchema]) });
  const doing = `create the balancer ${input.Name}`;
  return (await cloud.elb().call("createLoadBalancer", input, schema, doing, signal)).LoadBalancers[0];
}

/** Its name has no addresses before. */
async function untilActive(cloud: Cloud, nlb: Nlb, signal: AbortSignal): Promise<void> {
  if (nlb.State.Code !== "provisioning" && nlb.State.Code !== "failed") return;
  const { LoadBalancerArn, LoadBalancerName: name } = nlb;
  const wait = { ms: activeWithinMs, everyMs: 5000, what: `the balancer ${name} did not become active` };
  const { Code, Reason = "no reason given" } = await waitFor(cloud, wait, signal, async (inner) => {
    const [now] =
      (await listNlbs(cloud.elb(), { LoadBalancerArns: [LoadBalancerArn] }, inner).catch(unlessCode(notFound))) ?? [];
    return now?.State.Code !== "provisioning" && now?.State;
  });
  if (Code === "failed")
    throw new BeltError("provider.refused", `AWS could not set up the balancer ${name}: ${Reason}`, {
      hint: "Run belt up again, which offers to replace the balancer.",
    });
}

async function remove(cloud: Cloud, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const { nlb, listeners, idle } = await loadParts(cloud.elb(), clusterId, signal);
  // Before its ports are closed.
  if (nlb?.attributes["deletion_protection.enabled"] === "true")
    throw new BeltError("provider.refused", `the balancer ${nlb.LoadBalancerName} is protected from deletion`, {
      hint: `Turn that off, then run the same command again: aws elbv2 modify-load-balancer-attributes --load-balancer-arn ${nlb.LoadBalancerArn} --attributes Key=deletion_protection.enabled,Value=false`,
    });
  const groups = [...listeners.flatMap(({ group }) => group ?? []), ...idle];
  // The balancer goes after its parts, so that a killed command leaves it under the id that was approved.
  await removeListeners(cloud, listeners, signal);
  await removeGroups(cloud, groups, signal);
  const removed = groups.map(({ TargetGroupName }) => `the target group ${TargetGroupName}`);
  if (nlb) {
    const { LoadBalancerArn, LoadBalancerName: name } = nlb;
    await cloud
      .elb()
      .change("deleteLoadBalancer", { LoadBalancerArn }, `remove the balancer ${name}`, signal)
      .catch(unlessCode(notFound));
    removed.unshift(`the balancer ${name}`);
  }
  const former = await formerBalancerGroup(cloud.client, clusterId, signal);
  return former ? [...removed, await removeGroup(cloud, former, signal)] : removed;
}
