import { onMachines } from "../../../core/hosts/on-machines.ts";
import type { Finding } from "../../../util/finding.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { naturalCompare } from "../../../util/ranges/natural-compare.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import type { Path, Peer } from "../ports.ts";
import { byHand, byUp, type Explanation, fault } from "./fault.ts";
import { type Drop, openingOf } from "./opening.ts";
import { type Trace, trace } from "./trace.ts";

/** Above this many closed paths, the rest are not traced: they mostly have the same cause. */
const mostTraced = 200;

/** From this share of lost packets on, connections stall, and a few dozen packets are enough to tell. */
const heavyLoss = 0.2;

/** Follows the packets of closed paths, and names where they are lost. `hasFirewall` if the cluster file has one. */
export async function pathFaults(
  paths: readonly Path[],
  { peers, hasFirewall }: { readonly peers: readonly Peer[]; readonly hasFirewall: boolean },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const lossy = paths.filter(({ lost = 0 }) => lost >= heavyLoss);
  const pairs = new Set(lossy.flatMap(({ from, to }) => [`${from} ${to}`, `${to} ${from}`]));
  // In one order, so that all commands print the same words.
  const closed = paths
    .filter(({ isOpen, from, to }) => !isOpen && !pairs.has(`${from} ${to}`)) // there, any port may seem closed
    .toSorted((left, right) => naturalCompare(`${left.to} ${left.from}`, `${right.to} ${right.from}`));
  if (closed.length === 0) return lossFaults(lossy);
  const traced = closed.slice(0, mostTraced);
  const names = new Set(traced.flatMap(({ from, to }) => [from, to]));
  const connections = new Map(peers.flatMap(({ name, connection }) => (names.has(name) ? [[name, connection]] : [])));
  const traces = await trace(connections, traced, signal);
  const remarks = new Map(peers.flatMap(({ name, remark }) => (remark ? [[name, remark]] : [])));
  const traceOf: Traces = (name, path) => (traced.includes(path) ? traces.get(name) : undefined);
  return [...lossFaults(lossy), ...judgePaths(closed, traceOf, hasFirewall, remarks)];
}

function lossFaults(lossy: readonly Path[]): readonly Finding[] {
  if (lossy.length === 0) return [];
  const machines = [...new Set(lossy.flatMap(({ from, to }) => [to, from]))].sort(naturalCompare);
  const percent = 10 * Math.round((10 * lossy.reduce((sum, { lost = 0 }) => sum + lost, 0)) / lossy.length);
  const counters = onMachines(machines, "ip", "-s", "link");
  return [
    fault("paths.lossy", machines, `the network between ${compressNames(machines)} is unreliable`, {
      cause: `about ${percent}% of the test packets are lost`,
      ...byHand(`repair that network, and look for a bad link or a rate limit: ${counters}`),
    }),
  ];
}

/** Where the packets of a path are lost. Paths with the same `place` have one cause. */
type Loss = { readonly place: string } & (
  | { readonly kind: "route"; readonly at: string; readonly why: Explanation }
  | { readonly kind: "host"; readonly at: string; readonly drop: Drop; readonly filters: readonly string[] }
  | { readonly kind: "between" | "untraced" }
);

type Traces = (machine: string, path: Path) => Trace | undefined;

/** One fault for each place at which packets are lost. `remarks` are about receivers, by name. Pure. */
export function judgePaths(
  closed: readonly Path[],
  traces: Traces,
  hasFirewall: boolean,
  remarks: ReadonlyMap<string, string> = new Map(),
): readonly Finding[] {
  const lost = closed.flatMap((path) => {
    const loss = lossOf(path, traces(path.from, path), traces(path.to, path));
    return loss ? [{ path, loss }] : [];
  });
  return [...Map.groupBy(lost, ({ loss }) => loss.place).values()].flatMap((some) => {
    const loss = some[0]?.loss;
    if (!loss) return [];
    const paths = some.map(({ path }) => path);
    const machines = [...new Set([...("at" in loss ? [loss.at] : []), ...paths.flatMap(({ from, to }) => [to, from])])];
    const odd = [...new Set(paths.flatMap(({ to }) => remarks.get(to) ?? []))].map((remark) => `; ${remark}`).join("");
    const found = (where: string, why: Explanation) => [
      fault("paths.closed", machines, `${pathsText(paths)}${where}${odd}`, why),
    ];
    if (loss.kind === "route") return found("", loss.why);
    if (loss.kind === "host") {
      const drops = some.flatMap((one) => (one.loss.kind === "host" ? [one.loss.drop] : []));
      const opening = openingOf(drops, loss.filters);
      const look = byHand(`look for what drops packets on ${loss.at}, such as a filter of tc or eBPF`);
      if (!opening) return found(`; the packets are lost inside ${loss.at}`, hasFirewall ? byUp : look);
      const atBoot = opening.isLasting
        ? ""
        : " (also change the rules that are loaded at boot, or the fix is lost on reboot)";
      const cause = `${opening.programs} on ${loss.at} drops the packets${atBoot}`;
      return found("", { cause, fix: onMachines([loss.at], opening.commands.map(quoteCommand).join(" && ")) });
    }
    const where = loss.kind === "between" ? "; the packets leave one machine and do not arrive at the other" : "";
    const allow = byHand(
      `allow these ports in the network between ${compressNames(machines)}, such as a security group`,
    );
    return found(where, hasFirewall ? byUp : allow);
  });
}

/** `undefined` if the path has opened meanwhile. */
function lossOf(path: Path, sender: Trace | undefined, receiver: Trace | undefined): Loss | undefined {
  if (!sender || !receiver) return { kind: "untraced", place: "untraced" };
  if (sender.saw(path, "open")) return undefined;
  const inside = (at: string, { filters }: Trace, drop: Omit<Drop, "path">): Loss => ({
    kind: "host",
    place: `host ${at}`,
    at,
    filters,
    drop: { ...drop, path },
  });
  const between: Loss = { kind: "between", place: "between" };
  if (!sender.saw(path, "sent"))
    return badRoute(path.from, path.address, sender) ?? inside(path.from, sender, { way: "out", isAnswer: false });
  if (!receiver.saw(path, "arrived")) return badRoute(path.from, path.address, sender) ?? between;
  // Without a route back, a kernel also drops what arrives: rp_filter.
  const noWayBack = badRoute(path.to, path.source, receiver);
  if (noWayBack) return noWayBack;
  if (!receiver.saw(path, "answered")) {
    const isAnswer = receiver.saw(path, "passed");
    return inside(path.to, receiver, { way: isAnswer ? "out" : "in", isAnswer });
  }
  return sender.saw(path, "returned") ? inside(path.from, sender, { way: "in", isAnswer: true }) : between;
}

function badRoute(at: string, address: string, { ways }: Trace): Loss | undefined {
  const { route = "", discardedBy, deadHop } = ways.get(address) ?? {};
  const loss = (why: Explanation): Loss => ({ kind: "route", place: `route ${at} ${why.cause}`, at, why });
  if (discardedBy)
    return loss({
      cause: `the route "${discardedBy}" on ${at} discards the packets`,
      fix: onMachines([at], "ip", "route", "del", ...discardedBy.split(" ").slice(0, 2)),
    });
  const correct = byHand(`correct the routes of ${at}: ${onMachines([at], "ip rule; ip route show table all")}`);
  if (discardedBy === "") return loss({ cause: `${at} has no route to ${address} ("${route}")`, ...correct });
  const bridge = / dev (docker0|docker_gwbridge|br-[0-9a-f]{12})\b/.exec(route)?.[1];
  if (bridge)
    return loss({
      cause: `${at} routes ${address} into Docker's bridge ${bridge}, whose subnet overlaps it`,
      ...byHand(`remove that network on ${at}, or give it another subnet`),
    });
  if (deadHop) return loss({ cause: `${at} sends the packets to ${deadHop}, which does not answer ARP`, ...correct });
  return undefined;
}

/** Such as `7946/tcp and 4789/udp do not reach mg1 from node[1:2]`. */
function pathsText(paths: readonly Path[]): string {
  const pairs = [...Map.groupBy(paths, ({ from, to }) => `${from} ${to}`).values()].map((some) => ({
    from: some[0]?.from ?? "",
    to: some[0]?.to ?? "",
    ports: some.map(({ port, protocol }) => `${port}/${protocol}`),
  }));
  const byReceiver = [...Map.groupBy(pairs, ({ to, ports }) => `${to} ${ports}`).values()].map((some) => ({
    to: some[0]?.to ?? "",
    ports: some[0]?.ports ?? [],
    from: compressNames(some.map(({ from }) => from)),
  }));
  return [...Map.groupBy(byReceiver, ({ from, ports }) => `${from} ${ports}`).values()]
    .map((some) => {
      const { from, ports = [] } = some[0] ?? {};
      const receivers = compressNames(some.map(({ to }) => to));
      return `${ports.join(", ")} ${ports.length === 1 ? "does" : "do"} not reach ${receivers} from ${from}`;
    })
    .join("; ");
}
