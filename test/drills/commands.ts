import { oneOf } from "../support/seeded.ts";
import type { Survey } from "./survey.ts";

/** One command to be killed, and how it is seen to be done. */
export interface Drill {
  readonly kind: string;
  readonly args: readonly string[];
  /** What of the command is not brought about yet, from outside; empty when all of it is. */
  readonly missing: (after: Survey) => string;
}

/** What a drill is chosen from: a cluster that is whole, and the run's seeded numbers. */
export interface Choosing {
  readonly cluster: string;
  readonly before: Survey;
  readonly random: () => number;
}

/** The fewest and the most workers that drills leave. */
const workersFrom = 2;
const workersTo = 4;

/** Every kind of drill, with the command that it is on a cluster as it is now. */
export const commands: Readonly<Record<string, (choosing: Choosing) => Drill>> = {
  up: () => ({ kind: "up", args: ["up", "--yes", "--allow-remove"], missing: isWhole }),
  scale: ({ before, random }) => {
    const count = workersIn(before).length;
    const desired = count <= workersFrom || (count < workersTo && random() < 0.5) ? count + 1 : count - 1;
    return {
      kind: desired > count ? "scale-up" : "scale-down",
      args: ["scale", `workers=${desired}`, "--yes"],
      missing: (after) =>
        isAsNamed(after) || (workersIn(after).length === desired ? "" : `${workersIn(after).length} workers`),
    };
  },
  rm: ({ before, random }) => {
    const manager = random() < 0.3 || workersIn(before).length <= workersFrom;
    const name = manager ? managerOf(before, random) : workerOf(before, random);
    return {
      kind: manager ? "rm-manager" : "rm",
      args: ["rm", name, "--yes", ...(manager ? ["--no-file"] : [])],
      missing: (after) => has(after.machines, name, "is there") || hasNode(after, name),
    };
  },
  leave: ({ before, random }) => {
    const name = random() < 0.4 ? managerOf(before, random) : workerOf(before, random);
    return {
      kind: "leave",
      args: ["swarm", "leave", name, "--yes"],
      missing: (after) =>
        hasNode(after, name) || (machine(after, name)?.nodeId === "" ? "" : `${name} is still in a swarm`),
    };
  },
  promote: ({ before, random }) => {
    const name = workerOf(before, random);
    return {
      kind: "promote",
      args: ["swarm", "promote", name, "--yes"],
      missing: (after) => (machine(after, name)?.isManager && node(after, name)?.manager ? "" : `${name} is a worker`),
    };
  },
  demote: ({ before, random }) => {
    const name = managerOf(before, random);
    return {
      kind: "demote",
      args: ["swarm", "demote", name, "--yes"],
      missing: (after) => (machine(after, name)?.isManager || node(after, name)?.manager ? `${name} is a manager` : ""),
    };
  },
  drain: ({ before, random }) => {
    const name = workerOf(before, random);
    const back = node(before, name)?.availability === "Drain";
    return {
      kind: back ? "activate" : "drain",
      args: ["swarm", back ? "activate" : "drain", name, "--yes"],
      missing: (after) =>
        node(after, name)?.availability === (back ? "Active" : "Drain") ? "" : `${name} takes tasks as before`,
    };
  },
  stop: ({ before, random }) => {
    const name = random() < 0.3 ? managerOf(before, random) : workerOf(before, random);
    return {
      kind: "stop",
      args: ["stop", name, "--yes"],
      missing: (after) => (machine(after, name)?.isOn ? `${name} is on` : ""),
    };
  },
  resize: ({ before, random }) => ({
    kind: "resize",
    args: ["resize", workerOf(before, random), oneOf(random, ["512mb", "640mb", "768mb", "1cpu-512mb"]), "--yes"],
    missing: isAsNamed,
  }),
  restart: ({ before, random }) => ({
    kind: "restart",
    args: ["restart", random() < 0.3 ? managerOf(before, random) : workerOf(before, random), "--yes"],
    missing: (after) => isAsNamed(after) || cordonedSince(before, after),
  }),
  evacuate: ({ before, random }) => {
    const name = workerOf(before, random);
    if (node(before, name)?.availability === "Drain") return commands["drain"]({ before, random });
    return {
      kind: "evacuate",
      args: ["evacuate", name, "--yes"],
      missing: (after) => (node(after, name)?.availability === "Drain" ? "" : `${name} still takes tasks`),
    };
  },
  down: ({ cluster }) => ({
    kind: "down",
    args: ["down", cluster, "--yes"],
    missing: ({ machines }) => (machines.length === 0 ? "" : `${machines.length} machines are there`),
  }),
};

/** Whether the file, the provider and the swarm name the same machines, each once. */
function isAsNamed({ file, machines, nodes }: Survey): string {
  const desired = file.map(({ name }) => name);
  return together([
    differ(
      "the provider has",
      machines.map(({ name }) => name),
      desired,
    ),
    differ(
      "the swarm has",
      nodes.map(({ hostname }) => hostname),
      desired,
    ),
  ]);
}

/** What keeps a cluster from being as its file says: every machine once, on, a node that is ready, and in its role. */
export function isWhole(seen: Survey): string {
  const { file, machines, nodes } = seen;
  return together([
    isAsNamed(seen),
    ...machines.filter(({ isOn }) => !isOn).map(({ name }) => `${name} is off`),
    ...nodes.filter(({ status }) => status !== "Ready").map(({ hostname, status }) => `${hostname} is ${status}`),
    ...nodes.flatMap(({ id, hostname }) => {
      const own = machines.find(({ name }) => name === hostname);
      return own && own.nodeId !== id ? `${hostname} is node ${own.nodeId || "none"}, the list has ${id}` : [];
    }),
    ...file.flatMap(({ name, role }) => {
      const seenAs = nodes.find(({ hostname }) => hostname === name);
      return seenAs && (seenAs.manager !== "") !== (role === "manager") ? `${name} is not a ${role}` : [];
    }),
  ]);
}

/** What must never be, not even for a moment after a kill: two nodes of one machine, a lost majority. */
export function isBroken({ machines, nodes }: Survey): string {
  const members = nodes.filter(({ manager }) => manager !== "");
  const alive = members.filter(({ manager }) => manager !== "Unreachable");
  const owners = machines.filter(({ nodeId }) => nodeId !== "").map(({ nodeId }) => nodeId);
  return together([
    new Set(owners).size === owners.length ? "" : "two machines are one node",
    members.length > 0 && alive.length * 2 <= members.length
      ? `${alive.length} of ${members.length} managers live`
      : "",
    machines.length > 0 && nodes.length === 0 ? "no manager lists the nodes" : "",
  ]);
}

/** The nodes that took tasks before a command and no longer do. */
function cordonedSince(before: Survey, { nodes }: Survey): string {
  const cordoned = nodes.filter(({ hostname, availability }) => availability !== node(before, hostname)?.availability);
  return together(cordoned.map(({ hostname, availability }) => `${hostname} is left in ${availability}`));
}

function together(problems: readonly string[]): string {
  return problems.filter((problem) => problem !== "").join("; ");
}

function differ(title: string, are: readonly string[], desired: readonly string[]): string {
  const [left, right] = [are.toSorted().join(","), desired.toSorted().join(",")];
  return left === right ? "" : `${title} ${left || "nothing"}, the file ${right}`;
}

function workersIn({ file }: Survey): readonly string[] {
  return file.flatMap(({ name, role }) => (role === "worker" ? [name] : []));
}

function workerOf(before: Survey, random: () => number): string {
  const [first = "node1", ...rest] = workersIn(before);
  return oneOf(random, [first, ...rest]);
}

function managerOf({ file }: Survey, random: () => number): string {
  const [first = "mg1", ...rest] = file.flatMap(({ name, role }) => (role === "manager" ? [name] : []));
  return oneOf(random, [first, ...rest]);
}

function machine({ machines }: Survey, name: string): Survey["machines"][number] | undefined {
  return machines.find((one) => one.name === name);
}

function node({ nodes }: Survey, name: string): Survey["nodes"][number] | undefined {
  return nodes.find(({ hostname }) => hostname === name);
}

function hasNode(after: Survey, name: string): string {
  return node(after, name) ? `the swarm has ${name}` : "";
}

function has(all: readonly { readonly name: string }[], name: string, how: string): string {
  return all.some((one) => one.name === name) ? `${name} ${how}` : "";
}
