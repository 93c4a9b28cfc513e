import { isIPv4 } from "node:net";
import { type ClusterContext, emit } from "../../core/context.ts";
import { encryptedIn, encryptionFindings } from "../../core/health/encryption.ts";
import { meshFindings } from "../../core/health/mesh.ts";
import { expiriesInFolder, judgeExpiries } from "../../core/hosts/certificate-expiry.ts";
import { judgeDisks } from "../../core/hosts/disks.ts";
import type { MachineView, Observed } from "../../core/observe/observed.ts";
import { isAtLeast } from "../../core/plan/engine-versions.ts";
import { runningFaults, soundEnginesText } from "../../core/plan/known-bad.ts";
import {
  areaOf,
  belt,
  type Finding,
  type FindingReport,
  passed,
  type Rung,
  reportOf,
  unknown,
  warning,
} from "../../util/finding.ts";
import type { FindingCode } from "../../util/finding-codes.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { conditionOf } from "./condition.ts";
import { unreachableAuthorities } from "./external-ca.ts";
import { keyFindings } from "./keys.ts";
import { type Climb, climb, type Node } from "./ladder/climb.ts";
import { isDead, linkFaults, nameFaults, startFault } from "./ladder/containers.ts";
import { outsideFault } from "./ladder/outside.ts";
import { ingressWarnings, takenOn } from "./ladder/port-faults.ts";
import { wrongSource } from "./ladder/sources.ts";
import { byOperator, type Diagnosing, mayBeAsked } from "./ladder/symptoms.ts";
import { beyondTried } from "./ladder/tried.ts";
import { judgeBoot, judgeClocks, judgeReboots, notChecked } from "./machine-findings.ts";
import { tryContainers } from "./overlay.ts";
import { eachGroup } from "./peers.ts";
import type { Path } from "./ports.ts";
import { outdatedRuntimes } from "./runtimes.ts";

type Context = Diagnosing & Pick<ClusterContext, "folder" | "unlockKeys">;

/** The checks in the order of the report, each with the text that it shows when it passes. */
const checks = {
  nodes: "all are reachable and ready",
  engines: "all are running",
  disks: "none is nearly full",
  clocks: "all nodes are in sync",
  certificates: "none is about to expire",
  ports: "the swarm's ports are open in both directions",
  containers: "a test container starts on each node",
  overlay: "full-size packets arrive",
  names: "containers find each other by name",
  outside: "containers reach the ports of other nodes; the internet was not tried",
};

/** The checks under which the faults of the diagnosis are listed, by code or else by rung; `nodes` for all others. */
const faultChecks: Partial<Record<FindingCode | Rung, keyof typeof checks>> = {
  engine: "engines",
  paths: "ports",
  container: "containers",
  network: "overlay",
  "membership.port-taken": "ports",
  "network.detached": "containers",
  "network.names": "names",
  "network.outbound": "outside",
};

function checkOf(found: Finding): string {
  if (found.code === "host.reboot-due") return "nodes";
  if (["host.no-esp", "host.no-mesh", "host.mesh.unknown"].includes(found.code)) return "overlay";
  if (found.code === "host.port-taken") return "ports";
  return found.rung ? (faultChecks[found.code] ?? faultChecks[found.rung] ?? "nodes") : areaOf(found);
}

/** Runs every check on a swarm's machines: the diagnosis in `ladder/`, and early warnings such as expiring certificates. Takes no lock, and leaves nothing behind. */
export async function examine(
  context: Context,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly FindingReport[]> {
  // If no manager answers, take the nodes from the cluster file: closed ports between them may be the cause.
  const isNode = ({ node, role }: MachineView) => node || (observed.swarmKnown && role);
  const all = observed.machines.filter((view) => view.machine && isNode(view));
  const inFolder = await expiriesInFolder(context.folder);
  if (all.length === 0) return judgeExpiries(inFolder, context.deps.clock.now()).map(conditionOf);

  emit(context, {
    event: "note",
    message: `Examining ${compressNames(all.map(({ name }) => name))}: engines, disks, clocks, certificates, ports`,
  });
  const climbed = await climb(context, observed, { views: all.filter(mayBeAsked), isThorough: true }, signal);
  const { nodes } = climbed;
  const unread = nodes.filter(({ expiries }) => !expiries.some(({ of }) => of === "manager" || of === "worker"));
  const ports = new Map(nodes.map((node) => [node.name, node.ports]));
  const isAllOff = all.every(({ machine }) => machine?.state.kind === "stopped");
  const networks = await encryptedIn(context, observed, signal);
  const findings = [
    ...climbed.faults.map((one): Finding => {
      const isIntended = one.cause === byOperator || (one.rung === "provider" && isAllOff);
      return isIntended ? { ...one, severity: "warning" } : one;
    }),
    ...judgeSwarm(context, observed),
    ...nodes.flatMap((node) => judgeDisks(node.name, node.disks)),
    ...(await outdatedRuntimes(nodes, signal)),
    ...all.flatMap((view) => ingressWarnings(view.name, takenOn(context, observed, view, ports.get(view.name)))),
    ...(await encryptionFindings(context, observed, signal)),
    ...(await meshFindings(context, observed, climbed.faults, signal)),
    ...judgeBoot(nodes),
    ...judgeReboots(nodes),
    ...judgeClocks(nodes),
    ...judgeExpiries([...inFolder, ...nodes.flatMap(({ expiries }) => expiries)], context.deps.clock.now()),
    ...(await keyFindings(context, observed, signal)),
    ...(await unreachableAuthorities(observed, nodes, signal)),
    ...notChecked(
      "certificates",
      unread.map(({ name }) => [name, "the swarm certificate cannot be read"]),
    ),
    ...(await examineTraffic(context, observed, climbed, signal)).map((one) => beyondTried(context, observed, one)),
  ];
  const texts = { ...checks, engines: soundEnginesText(observed) };
  if (networks.length > 0) texts.overlay += "; encrypted networks, which also need the protocol ESP, were not tried";
  if (context.spec.engine.proxy)
    texts.outside += ", and containers do not inherit engine.proxy: set HTTP_PROXY in their services";
  const answering = new Set(nodes.map(({ name }) => name));
  const absent = all.flatMap(({ name }) => (answering.has(name) ? [] : [[name, "no answer"] as const]));
  return Object.entries(texts).flatMap(([name, what]): readonly FindingReport[] => {
    const own = [
      ...findings.filter((one) => checkOf(one) === name),
      ...(name === "nodes" ? [] : notChecked(name, absent)),
    ];
    if (own.length > 0) return own.map((one) => ({ ...reportOf(one), name }));
    const needsTwo = ["overlay", "names", "outside", ...(all.length === 1 ? ["clocks", "ports"] : [])];
    return (all.length === 1 || observed.nodes?.length === 1) && needsTwo.includes(name)
      ? []
      : [reportOf(passed(name, what))];
  });
}

/** The findings that follow from the managers' node list alone. Pure. */
function judgeSwarm({ spec }: Context, observed: Observed): readonly Finding[] {
  const fix = belt("status");
  if (!observed.nodes) {
    const what = `could not get the node list from any manager: ${observed.swarmError ?? "no answer"}`;
    return ["nodes", "engines"].map((name) => unknown(`${name}.unknown`, name, what, fix));
  }
  const known = new Set(observed.machines.map(({ node }) => node?.id));
  const unmanaged = observed.nodes.filter(({ id, status }) => !known.has(id) && status === "ready");
  return [
    ...notChecked(
      "nodes",
      unmanaged.map(({ hostname }) => [hostname, "not a machine of this cluster"]),
      belt("plan"),
    ),
    ...runningFaults(spec.engine, observed).map(({ fault, version, names, fix: upgrade }): Finding => {
      const faulty = `Docker Engine ${version} on ${compressNames(names)}: ${fault.what}`;
      return warning("engines.known-fault", names, faulty, upgrade);
    }),
  ];
}

/**
 * Tests containers, name resolution and overlay traffic. Failures that closed ports explain are not blamed on the overlay, and a node
 * that reaches no manager stays off the test network, where it would only wait.
 */
async function examineTraffic(
  context: Context,
  observed: Observed,
  { nodes: all, paths, faults, unable: untried }: Climb,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const reasons = (check: string, why: (node: Node) => string | undefined) =>
    notChecked(
      check,
      all.flatMap((node) => [why(node) ?? []].flat().map((one) => [node.name, one] as const)),
    );
  const failedAt = (...rungs: readonly Rung[]) =>
    new Set(faults.flatMap(({ rung, machines = [] }) => (rung && rungs.includes(rung) ? machines : [])));
  const [engineless, outsiders] = [failedAt("engine"), failedAt("membership")];
  const portless = new Set(faults.flatMap(({ code, subject }) => (code === "membership.port-taken" ? subject : [])));
  const whyNoEngine = ({ name }: Node) => (engineless.has(name) ? "the Docker engine is not working" : undefined);
  const whyNoClient = (node: Node) =>
    whyNoEngine(node) ?? (node.engine === "no-client" ? "the docker client is not installed there" : undefined);
  const onPaths = new Set(paths.flatMap(({ from, to }) => [from, to]));
  const whyNoPath = (node: Node): string | undefined => {
    if (onPaths.has(node.name) || untried.has(node.name)) return untried.get(node.name);
    if (portless.has(node.name)) return "one of the swarm's ports is taken";
    if (outsiders.has(node.name)) return "not an active member of the swarm";
    return whyNoEngine(node) ?? (isIPv4(node.address) ? undefined : "no IPv4 swarm address is known");
  };

  emit(context, { event: "note", message: "Testing containers on an overlay network" });
  const manager = all.find((node) => node.name === observed.by && !whyNoClient(node))?.connection;
  const toManagers = Map.groupBy(
    paths.filter(({ use }) => use === "management"),
    ({ from }) => from,
  );
  // Joining a network syncs with its other members over TCP gossip, and stalls if that port is closed.
  const stalling = paths.filter(({ use, protocol, isOpen }) => use === "gossip" && protocol === "tcp" && !isOpen);
  const stalled = new Set(stalling.flatMap(({ from, to }) => [from, to]));
  const lossy = new Set(faults.flatMap(({ code, machines = [] }) => (code === "paths.lossy" ? machines : [])));
  const whyNoNetwork = (node: Node): string | undefined => {
    const isCutOff = node.managerPort === undefined && toManagers.get(node.name)?.every(({ isOpen }) => !isOpen);
    if (!manager) return "no manager is available to create a test network";
    if (portless.has(node.name)) return "one of the swarm's ports is taken";
    if (lossy.has(node.name)) return "too many packets are lost";
    if (stalled.has(node.name)) return "swarm ports between the nodes are closed";
    return (
      whyNoClient(node) ??
      (node.node?.status !== "ready" || isCutOff || outsiders.has(node.name) ? "not connected to a manager" : undefined)
    );
  };
  const attached = new Set(all.filter((node) => !whyNoNetwork(node)).map(({ name }) => name));
  const exits = new Map(paths.flatMap((path) => (path.isOpen && path.protocol === "tcp" ? [[path.from, path]] : [])));
  const trials = await eachGroup(
    all.filter((node) => !whyNoClient(node)).map((node) => ({ ...node, outside: portOf(exits.get(node.name)) })),
    (group) => tryContainers(context, group, { manager, attached }, signal),
  );
  const tried = trials.flatMap((one) => one.links);
  const isBlocked = blockedBy(paths);
  // An engine that has just started has not learned the other containers' names yet.
  const justStarted = new Set(all.filter(({ hasJustStarted }) => hasJustStarted).map(({ name }) => name));
  const early = new Set(
    tried.filter(({ from, to, resolves }) => !resolves && (justStarted.has(from) || justStarted.has(to))),
  );
  const waiting = new Set([...early].map(({ from }) => from));
  const links = tried.filter((link) => !isBlocked(link.from, link.to) && !early.has(link));
  const linked = new Set(links.flatMap(({ from, to }) => [from, to]));
  const unable = new Map(trials.flatMap((one) => [...one.unable]));
  const blocked = new Set(tried.filter(({ from, to }) => isBlocked(from, to)).map(({ from }) => from));
  const whyNoLink = (node: Node): string | undefined => {
    if (blocked.has(node.name)) return "swarm ports between the nodes are closed";
    if (waiting.has(node.name)) return "an engine has just started; try again in a minute";
    return linked.has(node.name)
      ? undefined
      : (whyNoNetwork(node) ?? unable.get(node.name) ?? "no second node was available for the test");
  };
  const unresolved = new Set(
    links.filter(({ resolves, largest }) => !resolves && largest === 0).map(({ from }) => from),
  );
  const setsMtu = all.every(({ node }) => isAtLeast(node?.engineVersion ?? "0", "24"));
  const isAlone = observed.nodes?.length === 1;
  const starts = new Map(trials.flatMap((one) => one.starts).map((start) => [start.name, start]));
  const reached = new Map(trials.flatMap((one) => [...one.reachedOutside]));
  const isolated = all.filter(
    (node) => !whyNoEngine(node) && (reached.get(node.name) === false || (isAlone && node.node)),
  );
  const outside = await Promise.all(
    isolated.map(({ name, connection }) => {
      const { to, port } = (reached.get(name) === false && exits.get(name)) || {};
      const failure = to && `a container on ${name} does not reach port ${port} of ${to}, although ${name} itself does`;
      return outsideFault(connection, failure, signal);
    }),
  );
  const startFaultOf = (node: Node) => {
    const start = starts.get(node.name);
    return start && startFault(start, node);
  };
  return [
    ...reasons("ports", whyNoPath),
    ...all.flatMap((node) => startFaultOf(node) ?? []),
    ...reasons("containers", whyNoClient),
    ...nameFaults(links),
    ...linkFaults(links, setsMtu, await wrongSource(links.filter(isDead), all, signal)),
    ...outside.flatMap((one) => one ?? []),
    ...(isAlone ? [] : reasons("outside", (node) => (reached.has(node.name) ? undefined : whyNoLink(node)))),
    ...(isAlone ? [] : reasons("names", whyNoLink)),
    ...(isAlone
      ? []
      : reasons(
          "overlay",
          (node) => whyNoLink(node) ?? (unresolved.has(node.name) ? "containers do not find each other" : undefined),
        )),
  ];
}

function portOf(path: Path | undefined) {
  return path && { address: path.address, port: path.port };
}

/** Whether a port that overlays need is closed between two machines, in either direction. */
function blockedBy(paths: readonly Path[]): (one: string, other: string) => boolean {
  const closed = paths.filter(({ isOpen, use }) => !isOpen && use !== "management");
  const pairs = new Set(closed.map(({ from, to }) => `${from} ${to}`));
  return (one, other) => pairs.has(`${one} ${other}`) || pairs.has(`${other} ${one}`);
}
