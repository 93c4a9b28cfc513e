import { isDeepStrictEqual } from "node:util";
import type { SwarmNode } from "../../../src/swarm/engine.ts";
import { afterElection } from "./orchestrator.ts";
import { machineUnder, type Simulation, type Swarm, type Timer, withHost, withSwarm } from "./state.ts";

/** How late a swarm's reports are, in milliseconds, as measured on real ones. */
export const lateness = {
  /** A node that left or died is called ready for so long. */
  downMs: 15_000,
  /** A manager that left or died is called reachable for so long. */
  unreachableMs: 5000,
  /** How long it takes to find another leader after the death of one, and after its demotion. */
  electionMs: 12_000,
  handoverMs: 1000,
  /** After a change of leader: how long nodes are `unknown` that live, and those that do not. */
  unknownMs: 30_000,
  unknownDeadMs: 60_000,
  /** When a new role makes a node a member of Raft or no more, and when its own engine knows. */
  memberMs: 1000,
  engineMs: 2000,
  /** A manager that was lost when its swarm was rebuilt is one again so long after it was switched on. */
  returnMs: 35_000,
} as const;

/** Whether a swarm can decide anything: it has a leader, and more than half of its managers live. */
export function isLed({ nodes, gone = {} }: Swarm): boolean {
  const members = nodes.filter(({ manager }) => manager);
  const alive = members.filter(({ id }) => gone[id] === undefined);
  return alive.length * 2 > members.length && alive.some(({ manager }) => manager?.leader);
}

/** A swarm with the roles that took effect, the deaths that were noticed and the leader that was found by now. */
export function membersNow({ machines }: Simulation, id: string, swarm: Swarm, timer: Timer): Swarm {
  const running = Object.values(machines).filter(
    (one) => one.swarmId === id && one.machine.state.kind === "running" && !one.isEngineOff,
  );
  const alive = new Set(running.map(({ local }) => local?.nodeId));
  const dead = swarm.nodes.filter((node) => !alive.has(node.id));
  const gone = Object.fromEntries(dead.map((node) => [node.id, swarm.gone?.[node.id] ?? timer.nowMs]));
  const members = swarm.nodes.map((node) => inItsRole(node, swarm.roles?.[node.id], timer));
  const led = elected({ ...swarm, nodes: members, gone }, timer);
  const nodes = led.nodes.map((node, index) => {
    const isBack = swarm.gone?.[node.id] !== undefined && gone[node.id] === undefined;
    const now = reported(isBack ? withManager(node, { reachability: "reachable" }) : node, led, timer);
    return now === swarm.nodes[index] ? now : { ...now, version: now.version + 1 };
  });
  return {
    ...dead.reduce((now, node) => withoutTerms(now, node.id), led),
    nodes: nodes.every((node, index) => node === swarm.nodes[index]) ? swarm.nodes : nodes,
    gone: isDeepStrictEqual(gone, swarm.gone) ? swarm.gone : gone,
  };
}

/** A swarm whose leader was stalled until another manager took over. Its engine runs on. */
export function withLeader(swarm: Swarm, name: string): Swarm {
  const { nodes, formerTerms = {} } = swarm;
  const { id = "" } = nodes.find(({ manager }) => manager?.leader) ?? {};
  return {
    ...afterElection(swarm),
    nodes: nodes.map((node) => withManager(node, { leader: machineUnder(node) === name })),
    formerTerms: { ...formerTerms, [id]: (formerTerms[id] ?? 0) + 1 },
  };
}

/** A swarm after a manager's engine has ended, and with it the orchestrators of its former terms. */
function withoutTerms(swarm: Swarm, nodeId: string): Swarm {
  return swarm.formerTerms?.[nodeId] ? { ...swarm, formerTerms: { ...swarm.formerTerms, [nodeId]: 0 } } : swarm;
}

function inItsRole(node: SwarmNode, requested: { readonly at: number } | undefined, timer: Timer): SwarmNode {
  if (!requested || (node.role === "worker") === (node.manager === undefined)) return node;
  if (!timer.reached(requested.at + lateness.memberMs)) return node;
  const manager = { leader: false, reachability: "reachable", address: `${node.address}:2377` } as const;
  return { ...node, manager: node.role === "worker" ? undefined : manager };
}

/** There is one leader: the first that says so and lives. Without it another one is found after a while, if enough live. */
function elected(swarm: Swarm, timer: Timer): Swarm {
  const { nodes, gone = {} } = swarm;
  const ledBy = (all: readonly SwarmNode[], { id }: SwarmNode) =>
    all.map((node) => withManager(node, { leader: node.id === id }));
  const members = nodes.filter(({ manager }) => manager);
  const alive = members.filter(({ id }) => gone[id] === undefined);
  const leader = alive.find(({ manager }) => manager?.leader);
  if (leader) return { ...swarm, nodes: ledBy(nodes, leader), leaderlessFrom: undefined };
  const hasDied = members.some(({ manager }) => manager?.leader);
  const from = swarm.leaderlessFrom ?? timer.nowMs + (hasDied ? lateness.electionMs : lateness.handoverMs);
  const [next] = alive;
  if (!next || alive.length * 2 <= members.length || !timer.reached(from)) return { ...swarm, leaderlessFrom: from };
  const unclear = nodes.map((node) => (node === next || node.status === "down" ? node : withStatus(node, "unknown")));
  return { ...swarm, nodes: ledBy(unclear, next), leaderlessFrom: undefined, ledFrom: timer.nowMs };
}

/** A machine's engine has registered anew, so the managers no longer miss it. */
export function registered({ machines, swarms, nowMs }: Simulation, name: string): Pick<Simulation, "swarms"> {
  const { swarmId = "", local } = machines[name] ?? {};
  const swarm = swarms[swarmId];
  if (!swarm || !local?.nodeId) return { swarms };
  const missed = swarm.missed?.filter((id) => id !== local.nodeId) ?? [];
  const registeredAt = { ...swarm.registeredAt, [local.nodeId]: nowMs };
  return { swarms: { ...swarms, [swarmId]: { ...swarm, missed, registeredAt } } };
}

function reported(node: SwarmNode, { gone = {}, ledFrom = 0, missed }: Swarm, timer: Timer): SwarmNode {
  if (missed?.includes(node.id)) return withStatus(node, "down");
  const since = gone[node.id];
  const isUnknown = node.status === "unknown";
  if (since === undefined)
    return node.status === "down" || (isUnknown && timer.reached(ledFrom + lateness.unknownMs))
      ? withStatus(node, "ready")
      : node;
  const isDown = timer.reached(isUnknown ? ledFrom + lateness.unknownDeadMs : since + lateness.downMs);
  const isUnreachable = node.manager && timer.reached(since + lateness.unreachableMs);
  const now = isDown ? withStatus(node, "down") : node;
  return isUnreachable ? withManager(now, { reachability: "unreachable" }) : now;
}

function withStatus(node: SwarmNode, status: SwarmNode["status"]): SwarmNode {
  return node.status === status ? node : { ...node, status };
}

function withManager(node: SwarmNode, change: Partial<NonNullable<SwarmNode["manager"]>>): SwarmNode {
  const manager = node.manager && { ...node.manager, ...change };
  return isDeepStrictEqual(manager, node.manager) ? node : { ...node, manager };
}

/** An engine learns of its new role after its managers did. */
export function enginesNow({ machines, swarms }: Simulation, timer: Timer): Simulation["machines"] {
  const changed = Object.entries(machines).flatMap(([name, host]) => {
    const { local, swarmId = "" } = host;
    const requested = swarms[swarmId]?.roles?.[local?.nodeId ?? ""];
    const isManager = requested?.role === "manager";
    if (!local || !requested || local.isManager === isManager) return [];
    if (!timer.reached(requested.at + lateness.engineMs)) return [];
    return [[name, { ...host, local: { ...local, isManager, swarmId: isManager ? swarmId : undefined } }]];
  });
  return changed.length === 0 ? machines : { ...machines, ...Object.fromEntries(changed) };
}

/** After a machine was switched on: a manager that lost its vote meanwhile learns that, and joins the others again after a while. */
export function returned<S extends Simulation>(state: S, name: string): S {
  const { local, swarmId = "" } = state.machines[name] ?? {};
  const swarm = state.swarms[swarmId];
  const node = swarm?.nodes.find(({ id }) => id === local?.nodeId);
  if (!swarm || !local || node?.role !== "manager" || node.manager) return state;
  const roles = { ...swarm.roles, [node.id]: { role: node.role, at: state.nowMs + lateness.returnMs } };
  const demoted = withHost(state, name, { local: { ...local, isManager: false, swarmId: undefined } });
  return withSwarm(demoted, swarmId, { roles });
}
