import { wordsOf } from "./advice.ts";
import { isBalancer } from "./clients.ts";
import type { Check, Entry, Probe, World } from "./history.ts";

/** The times that the rules allow, in seconds. */
export const limits = {
  /** For a service to answer again after a command has succeeded. */
  answer: 30,
  /** For `status --check` to agree with the clients. Docker takes up to 30 s to declare a node down. */
  status: 45,
  /** For an alert to begin or end. The watcher waits two minutes before most alerts. */
  alert: 180,
  /** For the alert about a node that keeps going down to end. It lasts until the node has been steady for ten minutes. */
  flapping: 660,
  /** For the alert about a test container that did not run to end. The watcher tries another every five minutes. */
  testContainer: 480,
  /** For any command. */
  command: 360,
  /** For a command to end after a wait that ran up to that limit, or past it. */
  report: 60,
};

/**
 * The seconds that a command gets, once, beyond its limit. It may finish a wait whose end its last line has announced, or report the
 * failure with which that wait has just run out.
 */
export function overtime(output: string): number {
  const [, waited, most, failure] =
    /still waiting \((\d+) s of at most (\d+) s\).*\n(.*: failed at .*\n)?$/.exec(output) ?? [];
  if (!(+waited <= +most && +most <= limits.command)) return 0;
  if (failure) return +most - +waited <= limits.report ? limits.report : 0;
  return +most - +waited + limits.report;
}

export const isRefusal = (code: number | null): boolean => code === 2 || code === 4 || code === 5;

/** The commands of an entry that match, whether or not they overlapped. */
export const ran = ({ command, overlapping }: Entry, pattern: RegExp) =>
  [command, overlapping].filter((one) => one && pattern.test(one.line));

export const succeeded = (entry: Entry, pattern: RegExp): boolean => ran(entry, pattern).some(({ code }) => code === 0);

/** Whether a command that matches may have changed something. */
export const attempted = (entry: Entry, pattern: RegExp): boolean =>
  ran(entry, pattern).some(({ code }) => !isRefusal(code));

export const faultOf = ({ step }: Entry): string | undefined => step.fault ?? step.meanwhile?.fault;

/** A release that crashes after a while answers now and then, whatever belt does. */
const isErratic = (service: string, probe: Probe) => probe.services?.[service]?.includes("LIFE=25") ?? false;

/** A task with a wrong health check answers on its host until Docker ends it, again and again. */
const isUnhealthy = (service: string, probe: Probe) => probe.services?.[service]?.includes("CMD-SHELL false") ?? false;

const activeNodes = ({ machines }: Probe) =>
  Object.keys(machines).filter((name) => machines[name].node?.startsWith("ready active"));

/** Whether the swarm is meant to serve this. Only workers run `web`, which is behind the balancers. */
function isWanted(service: string, probe: Probe): boolean {
  if (service.startsWith("dns ")) return service === "dns www";
  if (service !== "web" && !isBalancer(service)) return probe.services?.[service] !== undefined;
  return probe.services?.web !== undefined && activeNodes(probe).some((name) => name.startsWith("node"));
}

/** What should answer, and does not. */
export function outages(probe: Probe): readonly string[] {
  const silent = Object.keys(probe.answers).filter((service) => probe.answers[service].length === 0);
  return silent.filter((service) => isWanted(service, probe) && !isErratic(service, probe));
}

/** What keeps the cluster from being whole: every machine in service, and every client served. */
export function defects(probe: Probe): readonly string[] {
  const { answers, machines, balancers = 0, withheld = [], managers: [manager = "mg1"] = [] } = probe;
  const names = [
    ...new Set([manager, "node1", "node2", ...["lb1", "lb2"].slice(0, balancers), ...Object.keys(machines)]),
  ];
  const isFit = (name: string) => {
    const { node = "", hostname } = machines[name] ?? {};
    if (withheld.includes(name)) return false;
    if (name.startsWith("mg")) return /^ready \w+ (leader|reachable)/.test(node);
    if (name.startsWith("node")) return node === "ready active worker" && answers.web.includes(name);
    return hostname !== undefined;
  };
  return [
    ...names.filter((name) => !isFit(name)).map((name) => `${name} is out of service`),
    ...Object.keys(answers)
      .filter((service) => answers[service].length === 0 || isErratic(service, probe))
      .map((service) => `${service} does not answer`),
    ...Object.keys(answers)
      .filter((service) => isUnhealthy(service, probe))
      .map((service) => `${service} fails its health check`),
  ];
}

export const isWhole = (probe: Probe): boolean => defects(probe).length === 0;

/** What answered before a command and not after it, although the user had not asked for that. */
export function harm(line: string, before: Probe, after: Probe, world: World): readonly string[] {
  return Object.keys(before.answers)
    .filter((service) => before.answers[service].length > 0 && !after.answers[service]?.length)
    .filter((service) => !isErratic(service, before) && !isErratic(service, after))
    .filter((service) => !asksToEnd(line, service, before, world))
    .filter((service) => !before.answers[service].every((name) => learnsOfDrain(name, before, after)));
}

/** A node that was drained while it was down stops its tasks when it returns. */
const learnsOfDrain = (name: string, before: Probe, after: Probe): boolean =>
  /^down drain/.test(before.machines[name]?.node ?? "") && /^ready drain/.test(after.machines[name]?.node ?? "");

function asksToEnd(line: string, service: string, before: Probe, world: World): boolean {
  if (/^(down|stack rm|docker|ssh|restore)\b/.test(line) || line.includes(`shop_${service}=0`)) return true;
  if (!/^(stop|rm|release|evacuate|swarm (drain|leave))\b/.test(line)) return false;
  const isNamed = (machine: string) => wordsOf(line).includes(machine);
  if (isBalancer(service)) return isNamed(service) || before.answers.web.every(isNamed);
  // These commands promise to move the tasks that can move, except `stop`. A data disk is not copied: it waits for its next machine.
  const canMove = service === "api" || (service === "db" && line.includes("--copy-volumes") && world.data !== "disk");
  if (canMove && !line.startsWith("stop") && !activeNodes(before).every(isNamed)) return false;
  return before.answers[service].every(isNamed);
}

/** How `status --check` contradicts the clients, if it does. Clients know nothing of backups or watchers. */
export function disagreement({ code, complaints, probe }: Check, troubles: readonly string[]): string | undefined {
  const alarms = complaints.filter((about) => !["backup", "certificates", "watcher"].includes(about));
  const isContent = code === 0 || (complaints.length > 0 && alarms.length === 0);
  const down = outages(probe);
  if (isContent && down.length > 0) return `status --check finds nothing, but ${down.join(", ")} does not answer`;
  // Clients do not miss a manager that was removed with --no-file, but the file does.
  const lacksManager = probe.managers?.some((name) => !probe.machines[name]);
  if (lacksManager && alarms.every((about) => about === "nodes")) return undefined;
  if (!isContent && troubles.length === 0 && isWhole(probe))
    return `status --check exits with ${code} (${[...new Set(alarms)].join(", ")}), but the cluster is whole`;
  return undefined;
}

export function changes(before: Probe, after: Probe): readonly string[] {
  return Object.keys({ ...before.state, ...after.state }).filter((key) => before.state[key] !== after.state[key]);
}
