import type { Cluster } from "../../../api/types.ts";
import { type FirewallFault, machinesIn, type Observed } from "../../../core/observe/observed.ts";
import { shareReads } from "../../../core/observe/shared-reads.ts";
import { closingThem, type Exposure, exposuresOf } from "../../../core/plan/exposure.ts";
import { healthLine, isHealthy, swarmHealth } from "../../../core/plan/swarm-health.ts";
import { isEnding } from "../../../core/run/interrupted.ts";
import type { Condition } from "../../../ops/doctor/condition.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { poll } from "../../../util/async/wait.ts";
import { BeltError } from "../../../util/errors.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { followManager } from "../../docker/context.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { conditionLine, conditionLines } from "../../render/conditions.ts";
import { faultLines } from "../../render/faults.ts";
import { extrasAmong, heldText, statusText } from "../../render/machine-json.ts";
import { foldedLines } from "../../render/progress/texts.ts";
import { table } from "../../render/table.ts";
import { unfinishedLines } from "../../render/unfinished.ts";
import { warningsOf } from "../../warnings.ts";

/** How often the status is polled while waiting, in milliseconds. */
const pollMs = 1000;
const defaultTimeout = "5m";
/** How long machines have to answer at first, and when the user is told something in any case, in milliseconds. */
const firstMs = { answer: 1500, report: 2500 };
/** How long managers without a leader get to elect one, in milliseconds. */
const electionMs = 3000;

/** Shows the swarm's health in one line, and counts machines and nodes by status. */
export const status: CliCommand = {
  usage: "",
  details:
    "Prints the swarm's health in one line, and counts machines and nodes by status. For a machine that fails, it shows what was measured, the cause if one was found, and the fix. It also reports services with missing replicas, full disks, expiring certificates, an overdue backup, and how to resume unfinished work. If the cluster has a balancer, it shows its address, and the health of each target as the balancer sees it.\n\nA machine is active, stopped, creating, removing, failed, silent (it did not answer in time) or missing. A node is ready, down, disconnected or unknown; drained and paused nodes are listed a second time.\n\nThe exit code is 6 if a manager does not answer, a node is not ready, a running machine has not joined, or there is no swarm yet. With --check, every other problem is exit code 6 too, such as a target that fails the balancer's check. With --wait, the exit code is 0 as soon as at least that many machines are active, or nodes are ready.",
  options: [
    {
      flags: "--check",
      summary: "Read the disks of all nodes too, and exit with 6 if anything is broken, overdue or silent",
      excludes: ["--wait"],
    },
    {
      flags: "--wait <status=count>",
      summary: "Wait for active=N machines or ready=N nodes (repeatable)",
      repeatable: true,
    },
    {
      flags: "--timeout <duration>",
      summary: `How long to wait: 90s, 5m, 1h (default: ${defaultTimeout})`,
      needs: "--wait",
      onlyWarns: true,
    },
  ],
  examples: [
    ["belt status", "The swarm's health in one line, and counts by status"],
    ["belt status --check", "For monitoring: also fails for services, disks, certificates and backups"],
    ["belt status --wait active=3", "Wait until three machines run"],
    ["belt status --wait ready=5 --timeout 2m", "Wait until five nodes are ready, two minutes at most"],
  ],
  seeAlso: [
    ["belt swarm status", "To list each node with its role, availability and engine version"],
    ["belt doctor", "To test the network, disks and containers of every node; it takes longer"],
  ],
  json: "document",
  run: async (call, context) => {
    const goals = parseGoals(call.list("--wait"));
    const timeoutMs = parseDuration(call.text("--timeout") ?? defaultTimeout, "--timeout");
    await using cluster = await openCluster(context);
    const takenDownBy = await cluster.state.takenDownBy(); // asked first: the lock may be gone before all has answered
    const observed =
      goals.length > 0
        ? await waitForGoals(context, cluster, goals, timeoutMs)
        : await observeSoon(context, cluster, takenDownBy !== undefined);
    const [counts, exposed] = [countAll(observed), exposedIn(cluster, observed)];
    const interrupted = await cluster.state.interrupted();
    const health = swarmHealth(observed);
    const isUnformed = health.kind === "none" && hasIdleManagers(observed);
    const isGoing = takenDownBy !== undefined || isEnding(interrupted);
    const line = isUnformed ? "swarm: not formed yet: belt up" : healthLine(health);
    const head = line === undefined || isGoing || !asksSwarm(goals) ? "" : `${line}\n`;
    // Printed first, because the remaining checks contact more machines.
    const extras = extrasAmong(cluster.spec, observed.machines);
    const foot = extras.length > 0 ? `extras, added by a watcher: ${compressNames(extras)}\n` : "";
    if (!context.globals.json) printText(context, `${head}${statusTable(counts, context.io.columns)}${foot}`);
    const isCheck = call.flag("--check");
    shareReads(observed);
    const asking = cluster.balancer(context.signal);
    const [balancer, unfinished, faults, risks, conditions] = await Promise.all([
      asking,
      cluster.state.unfinished(observed, context.signal),
      cluster.firewallFaults(observed, context.signal),
      warningsOf(cluster, observed, context),
      cluster.health(observed, { allDisks: isCheck, balancer: asking }, context.signal),
    ]);
    if (balancer && !isGoing && !context.globals.json)
      printText(context, `\n${(await import("../../render/balancer.ts")).balancerText(balancer, context.io.columns)}`);
    // Managers and nodes are covered by the health line and the diagnosis.
    const unseen = conditions.filter(({ name }) => name !== "managers" && name !== "nodes");
    const warnings = [...risks, ...unseen.map((one) => conditionLine(one, context.globals.cluster))];
    if (context.globals.json)
      printJson(context, {
        cluster: cluster.name,
        interrupted: interrupted ? { ...interrupted, next: interrupted.next ?? null } : null,
        takenDownBy: takenDownBy ?? null,
        rollout: unfinished.rollout ?? null,
        leftovers: unfinished.leftovers ?? null,
        unfinished: unfinished.work,
        swarm: health,
        statuses: counts,
        ...(extras.length > 0 && { extras }),
        ...(balancer && { balancer }),
        exposed,
        firewalls: faults,
        warnings,
        conditions,
      });
    else if (takenDownBy) {
      say(context, `\`belt down\` run by ${takenDownBy.user} on ${takenDownBy.host} is taking the cluster down.`);
    } else if (isEnding(interrupted)) {
      for (const line of unfinishedLines({ interrupted, work: [] }, context.globals.cluster)) say(context, line);
    } else {
      for (const line of unfinishedLines(unfinished, context.globals.cluster)) say(context, line);
      const open = exposed.map(({ name, what }) => ({ name, message: `${what}; ${closingThem(cluster.spec)}` }));
      for (const line of faultLines(conditions, context.globals.cluster)) say(context, line);
      for (const line of foldedLines([...open, ...faults.map(faultFound)])) say(context, line);
      for (const line of [...risks, ...conditionLines(unseen, context.globals.cluster)]) say(context, line);
    }
    await followManager(context, cluster);
    const isWhole =
      isHealthy(health) && !isUnformed && !hasOutsider(observed) && !(isCheck && conditions.some(failsCheck));
    return goals.length > 0 || isWhole ? exitCodes.done : exitCodes.unhealthy;
  },
};

/** The only warnings that fail `--check`: users' monitoring relies on it for them. */
const monitored =
  /^(disks|certificates|watcher)\.|^backup\.((volumes-)?(missing|overdue)|old-keys)$|^balancer\.(left-out|check-fails)$/;

/** A service that exited with 0 is most likely a finished one-shot, even if its container is no longer there to prove it. */
function failsCheck({ kind, name, code = "", service }: Condition): boolean {
  if (code === "certificates.unlock-key-missing") return false; // a folder that only monitors needs no such key
  if (kind === "warning") return name === "nodes" || monitored.test(code);
  if (code === "dns.unknown") return false; // monitoring need not have the credentials of the DNS service
  if (code === "balancer.header.unknown") return false; // nor a route to the balancer's ports
  return kind === "problem" || service === undefined;
}

/** Whether the managers' machines exist, but none of them reported a swarm. */
function hasIdleManagers({ machines, trouble }: Observed): boolean {
  return trouble !== undefined && machines.some(({ role, machine }) => role === "manager" && machine);
}

/** How many machines or nodes are in one status. */
interface StatusCount {
  readonly of: "machines" | "nodes";
  readonly status: string;
  readonly count: number;
  readonly names: readonly string[];
}

interface Goal {
  readonly status: "active" | "ready";
  readonly count: number;
}

function parseGoals(args: readonly string[]): readonly Goal[] {
  return args
    .flatMap((word) => word.split(","))
    .map((word) => {
      const match = /^(active|ready)=(\d+)$/.exec(word);
      if (match) return { status: match[1] === "ready" ? "ready" : "active", count: Number(match[2]) };
      throw new BeltError("usage.invalid", `--wait: "${word}" is not active=N or ready=N`, {
        hint: "For example: belt status --wait active=3",
      });
    });
}

/** A wait for machines alone asks no manager. */
function asksSwarm(goals: readonly Goal[]): boolean {
  return goals.length === 0 || goals.some((goal) => goal.status === "ready");
}

/** Observes briefly. If that may only mean a slow network or an election, it says what is known so far, and observes at length. */
async function observeSoon(context: CliContext, cluster: Cluster, isGoing: boolean): Promise<Observed> {
  const { io, signal } = context;
  const done = new AbortController();
  const report = () => say(context, "Not all machines have answered yet; some may be unreachable.");
  io.sleepInBackground(firstMs.report, done.signal).then(report, () => {});
  const first = await cluster.observe({ swarm: true, timeoutMs: firstMs.answer }, signal).finally(() => done.abort());
  if (isGoing || isConclusive(first)) return first;
  const leaderless = first.trouble?.kind === "no-quorum" ? first.trouble.machines : [];
  const unheard = unheardManagers(first, leaderless);
  const known = [
    ...(leaderless.length > 0 ? [`no leader on ${compressNames(leaderless)}`] : []),
    ...(unheard.length > 0 ? [`no answer from ${compressNames(unheard)}`] : []),
  ];
  say(context, `So far, ${known.join(", and ")}; asking again.\n${statusTable(countAll(first), io.columns).trimEnd()}`);
  if (unheard.length === 0) await io.clock.sleep(electionMs, signal);
  return await cluster.observe({ swarm: true }, signal);
}

/** A quorum is lost for certain only if the provider accounts for all managers that did not answer: the others may just be slow. */
function isConclusive(observed: Observed): boolean {
  const { trouble, machines } = observed;
  if (trouble?.kind === "silent" || trouble?.kind === "slow") return unheardManagers(observed, []).length === 0;
  if (trouble?.kind !== "no-quorum") return true;
  const isAllKnown = machines.filter(({ role }) => role === "manager").length >= trouble.managers;
  const isLost = swarmHealth(observed).kind === "quorum-lost";
  return isLost && isAllKnown && unheardManagers(observed, trouble.machines).length === 0;
}

/** The managers of the file that run, except those that have answered. */
function unheardManagers({ machines }: Observed, heard: readonly string[]): readonly string[] {
  return machines
    .filter(
      ({ name, role, machine }) => role === "manager" && machine?.state.kind === "running" && !heard.includes(name),
    )
    .map(({ name }) => name);
}

async function waitForGoals(
  { io, signal }: CliContext,
  cluster: Cluster,
  goals: readonly Goal[],
  ms: number,
): Promise<Observed> {
  let counts: readonly StatusCount[] = [];
  const unmet = () => goals.filter((goal) => found(counts, goal) < goal.count);
  const observed = await poll(
    io,
    { ms, everyMs: pollMs, what: () => missingText(counts, unmet()) },
    signal,
    async () => {
      const now = await cluster.observe({ swarm: asksSwarm(goals) }, signal);
      counts = countAll(now);
      return unmet().length === 0 && now;
    },
  );
  if (observed) return observed;
  throw timedOut(counts, unmet(), ms);
}

function found(counts: readonly StatusCount[], goal: Goal): number {
  const of = goal.status === "ready" ? "nodes" : "machines";
  return counts.find((entry) => entry.of === of && entry.status === goal.status)?.count ?? 0;
}

function missingText(counts: readonly StatusCount[], unmet: readonly Goal[]): string {
  const nouns = { ready: "nodes", active: "machines" };
  return unmet
    .map((goal) => `${found(counts, goal)} of ${goal.count} ${nouns[goal.status]} are ${goal.status}`)
    .join(", ");
}

function timedOut(counts: readonly StatusCount[], unmet: readonly Goal[], timeoutMs: number): BeltError {
  return new BeltError("timeout", `timed out after ${timeoutMs / 1000} s: ${missingText(counts, unmet)}`, {
    hint: "Run belt status to see which are missing, or set a longer --timeout.",
    retryable: true,
  });
}

/** What anyone can reach on hosts for which the file has no firewall. */
function exposedIn({ spec }: Cluster, observed: Observed): readonly Exposure[] {
  return exposuresOf(spec, machinesIn(observed), observed.walled ?? new Set(), observed);
}

/** A finding about a machine, printed below the table. */
interface Found {
  readonly name: string;
  readonly message: string;
}

/** Whether a machine runs that should be in the swarm, and is not. */
function hasOutsider({ machines, nodes }: Observed): boolean {
  return (
    nodes !== undefined &&
    machines.some(({ role, machine, node }) => role && machine?.state.kind === "running" && !node)
  );
}

function faultFound({ name, fault }: FirewallFault): Found {
  const what = fault === "missing" ? "the firewall is missing" : "the firewall was changed on the host";
  return { name, message: `${what}; belt up restores it` };
}

function countAll(observed: Observed): readonly StatusCount[] {
  const machines = group(
    observed.machines.map((view) => [statusText(view), view.name]),
    "machines",
  );
  const nameOf = new Map(observed.machines.flatMap((view) => (view.node ? [[view.node.id, view.name] as const] : [])));
  const named = (observed.nodes ?? []).map((node) => ({ node, name: nameOf.get(node.id) ?? machineNameOf(node) }));
  const nodes = named.map(({ node, name }) => [node.status, name] as const);
  const held = named.flatMap(({ node, name }) => {
    const word = heldText(node);
    return word === undefined ? [] : [[word, name] as const];
  });
  return [...machines, ...group([...nodes, ...held], "nodes")];
}

function group(
  entries: readonly (readonly [status: string, name: string])[],
  of: StatusCount["of"],
): readonly StatusCount[] {
  return [...Map.groupBy(entries, ([word]) => word)].map(([word, members]) => ({
    of,
    status: word,
    count: members.length,
    names: members.map(([, name]) => name),
  }));
}

function statusTable(counts: readonly StatusCount[], width: number | undefined): string {
  return table(
    ["STATUS", "#NODES", "NAMES"],
    counts.map((entry) => [entry.status, String(entry.count), compressNames(entry.names)]),
    width,
  );
}
