import type { BalancerPort, BalancerSettings } from "../../providers/resources/balancer.ts";
import { differences } from "../../providers/resources/balancer-kind.ts";
import type { SwarmService } from "../../swarm/engine.ts";
import { steadyMs } from "../../swarm/tasks/crash-loop.ts";
import { belt, problem, unknown } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { balancerOf } from "../resources/balancer.ts";
import { standingIn } from "../resources/scope.ts";
import { portsText } from "../traffic/in-service.ts";
import { clientHost, type FoundBalancer } from "./balancer.ts";
import type { Comparison, Damage } from "./damage.ts";
import { crashingIn } from "./own-crashes.ts";
import type { Picture, PictureContext } from "./picture.ts";
import { proxyFinding } from "./proxies.ts";
import { recordFindings } from "./records.ts";

/** How long a balancer's checks take to give up a target, in milliseconds. An edit gets twice that, since it must spread first. */
const noticeMs = { haproxy: 5000, cloud: 15_000 };

/** How many requests in a row must pass: they go to different targets. */
const probes = 3;

/** Something that kept clients from the cluster. */
export interface TrafficDamage extends Damage {
  /** Set if waiting does not help. */
  readonly isFinal?: boolean;
}

/** A comparison in which the balancer has answered both times. */
interface Balancers extends Comparison {
  readonly was: FoundBalancer;
  readonly is: FoundBalancer;
  /** The names of the services whose damage is not the command's. */
  readonly excused: ReadonlySet<string>;
}

/** Compares the balancer, its machines and the DNS records with those before a change, for one command. */
export class TrafficWatch {
  readonly #context: PictureContext;
  /** Whether the file had other settings or groups than the balancer. */
  hasEdit = false;
  /** The ports that failed a client for a while after a deploy. */
  readonly gaps = new Set<number>();
  /** What each port answered a client before an edit of the balancer or a deploy. */
  readonly #answers = new Map<number, number | boolean>();
  /** What the command has edited, by port, even if that was taken back since. */
  readonly #edits = new Map<number, readonly string[]>();
  /** When each reason for doubt was first seen, by the clock's `elapsed`. */
  readonly #sinceMs = new Map<string, number>();

  constructor(context: PictureContext) {
    this.#context = context;
  }

  /** The edits of the balancer, as the plan has them. */
  get edits(): readonly string[] {
    return [...new Set([...this.#edits.values()].flat())];
  }

  /** The edited ports that no request could test. */
  get untested(): readonly number[] {
    return [...this.#edits.keys()].filter((port) => !this.#answers.get(port));
  }

  /** The served ports that could not be judged: the balancer is new, or has neither answered a request nor reported any health. */
  unjudged(before: Picture, now: Picture): readonly number[] {
    const [was, is] = [before.balancer, now.balancer];
    const isBlind = (port: number): boolean =>
      was?.kind === "found" &&
      targetsWith("healthy", was, port).length + targetsWith("unhealthy", was, port).length === 0;
    return (is?.kind === "found" ? (is.settings?.ports ?? []) : [])
      .filter((one) => publishers(before, one).length > 0)
      .map(({ port }) => port)
      .filter(
        (port) => was?.kind === "missing" || (!this.hasEdit && this.#answers.get(port) === false && isBlind(port)),
      );
  }

  /** What is wrong with the ports, judged without an earlier picture. */
  async deadPorts(now: Picture, signal: AbortSignal): Promise<readonly string[]> {
    const is = now.balancer;
    if (is?.kind !== "found") return [];
    const faults = (is.settings?.ports ?? []).map(async (one) => {
      const subject = `port ${one.port} of the balancer`;
      if (targetsWith("healthy", is, one.port).length === 0 && targetsWith("unhealthy", is, one.port).length > 0)
        return `${subject} has no healthy target`;
      const answer = publishers(now, one).length === 0 || (await this.#ask(is, one.port, signal));
      if (answer === 400 || Number(answer) >= 500) return `${subject} answers with status ${answer}`;
      return answer ? [] : `${subject} gives no HTTP or TLS answer`;
    });
    return (await Promise.all(faults)).flat();
  }

  /** Tries the ports as a client, before a deploy or if the file edits the balancer. The firewalls change before the balancer does. */
  async begin(first: Picture, isDeploy: boolean, signal: AbortSignal): Promise<void> {
    const [was, wanted] = [first.balancer, this.#context.spec.balancer];
    if (was?.kind !== "found" || !was.settings || !wanted) return;
    const settings = (await balancerOf(this.#context))?.driver.fit?.(wanted) ?? wanted;
    this.hasEdit = differences(was.settings, settings).length + this.#formerGroups(first).length > 0;
    if (!this.hasEdit && !isDeploy) return;
    await Promise.all(was.ports.map(async ({ port }) => this.#answers.set(port, await this.#ask(was, port, signal))));
  }

  async see(
    comparison: Comparison,
    excused: ReadonlySet<string>,
    signal: AbortSignal,
  ): Promise<readonly TrafficDamage[]> {
    const { before, now, changes } = comparison;
    const [was, is, ofRecords] = [before.balancer, now.balancer, recordDamage(comparison)];
    if (was?.kind !== "found" || !is) return ofRecords;
    if (is.kind !== "found") {
      const hosts = (was.proxies ?? []).filter(({ name, state }) => state === "running" && !changes.hasRemoved(name));
      const isChanged = (this.hasEdit && changes.has("balancer")) || hosts.some(({ name }) => changes.has(name));
      const message = is.kind === "missing" ? "the balancer is gone" : `the balancer cannot be asked: ${is.why}`;
      const finding = unknown("balancer.unknown", "balancer", message, belt("status"));
      return [
        { finding, state: "starting", excuse: isChanged ? undefined : "its settings were not changed" },
        ...ofRecords,
      ];
    }
    const both = { ...comparison, was, is, excused };
    const ports = is.proxies?.every(({ state }) => state !== "running") ? [] : (was.settings?.ports ?? []);
    const ofPorts = await Promise.all(ports.map((port) => this.#portDamage(port, both, signal)));
    return [...proxyDamage(both), ...ofPorts.flatMap((one) => one ?? []), ...ofRecords];
  }

  async #portDamage(old: BalancerPort, both: Balancers, signal: AbortSignal): Promise<TrafficDamage | undefined> {
    const { was, is, now, isStep } = both;
    const { port } = old;
    const [served, former] = [targetsWith("healthy", was, port), this.#answers.get(port)];
    if (is.ports.every((one) => one.port !== port)) return undefined; // the plan has announced that
    // Targets that a step has taken out are judged when they are put back.
    if (isStep && !served.every((name) => is.targets.some((one) => one.name === name && one.state === "in")))
      return undefined;
    const edits = this.#editsOf(port, both);
    if (edits.length > 0) this.#edits.set(port, edits);
    const isEdited = this.#edits.has(port) && !isStep;
    if (served.length === 0 && !former) return undefined;

    const lagMs = is.proxies ? noticeMs.haproxy : noticeMs.cloud;
    const { excuse, doubtMs = 0, isDeployed } = this.#blame(old, both, { isEdited, lagMs });
    const waitMs = edits.length > 0 ? 2 * lagMs : doubtMs;
    const isProven = waitMs <= 0 || this.#ageMs(`${port} ${edits}`) >= waitMs;
    const finding = (what: string) =>
      problem(
        "balancer.check-fails",
        `port ${port}`,
        visibleLine(`port ${port} of the balancer ${what}`),
        belt("status"),
      );
    const isFinal = edits.length > 0 && isProven && is.proxies !== undefined;
    if (served.length > 0 && targetsWith("healthy", is, port).length === 0) {
      const checks = is.targets.flatMap(({ state, health }) => (state === "in" ? health : []));
      const detail = checks.find((one) => one.port === port && one.status === "unhealthy")?.detail;
      // A server may listen long after its task has started.
      const mayCome = targetsWith("unknown", is, port).length > 0 || (!isEdited && publishers(now, old).length > 0);
      const found = finding(`has no healthy target${detail ? `: ${detail}` : ""}`);
      return { finding: found, state: mayCome ? "starting" : "failing", excuse, isFinal: isFinal && !mayCome };
    }
    // A check that only connects passes as soon as Docker has opened the port.
    const answer = former && (isEdited || isDeployed) ? await this.#ask(is, port, signal) : former;
    const status = typeof former === "number" && former < 400 ? Number(answer) : 0;
    const worse = answer ? `answers with status ${answer} instead of ${former}` : "no longer answers requests";
    if (former && (!answer || status >= 500)) {
      if (isDeployed) this.gaps.add(port);
      const mayCome = isDeployed && publishers(now, old).length > 0;
      return { finding: finding(worse), state: mayCome ? "starting" : "failing", excuse, isFinal };
    }
    if (status >= 400 && isProven)
      return {
        finding: finding(worse),
        state: "failing",
        excuse: "check that this is intended: belt asks for / without a login",
      };
    const lost = targetsWith("unhealthy", is, port).filter((name) => served.includes(name));
    if (isEdited && lost.length > 0 && isProven)
      return {
        finding: finding(`fails its check on ${compressNames(lost)}`),
        state: "failing",
        excuse: "other targets pass it",
      };
    return isProven ? undefined : { finding: finding("has yet to pass its checks"), state: "unproven", excuse };
  }

  /** Why a dead port would not be the command's fault; or else how long its checks may still show the time before the change. */
  #blame(
    old: BalancerPort,
    { before, now, changes, was, excused }: Balancers,
    { isEdited, lagMs }: { readonly isEdited: boolean; readonly lagMs: number },
  ): { readonly excuse?: string; readonly doubtMs?: number; readonly isDeployed?: true } {
    const { spec } = this.#context;
    const versions = new Map(publishers(before, old).map(({ id, version }) => [id, version]));
    const owners = now.services.judged.filter(({ service }) => versions.has(service.id) || publishes(service, old));
    const [crashing, wanted] = [crashingIn(before), owners.filter(({ desired }) => desired > 0)];
    if (
      wanted.length > 0 &&
      wanted.every(({ service }) => crashing.get(service.id)?.isWhole || excused.has(service.name))
    )
      return { excuse: "its service lacks tasks" };
    if (isEdited) return {};
    if (versions.size > 0 && wanted.length === 0) return { excuse: "no task is meant to run behind it now" };
    if (wanted.some(({ service }) => service.update === "running")) return { excuse: "its service is being updated" };
    if (!spec.balancer?.ports.some(({ port, to }) => port === old.port && to === old.to))
      return { excuse: "the cluster file has other ports, which belt up applies" };
    const served = targetsWith("healthy", was, old.port);
    const { machines, service } = standingIn(spec, now.observed);
    const staying = new Set(machines.flatMap(({ id, name }) => (service.get(id) === "out" ? [] : name)));
    if (served.length > 0 && served.every((name) => changes.has(name) && !staying.has(name)))
      return { excuse: "as requested, its targets are out of service" };
    const isDeployed = ({ id, name, version }: SwarmService): boolean =>
      version !== versions.get(id) &&
      changes.subjects.some((one) => one === `service ${name}` || `stack ${name}`.startsWith(`${one}_`));
    if (wanted.some((one) => isDeployed(one.service)))
      return { isDeployed: true, doubtMs: publishers(now, old).length > 0 ? lagMs - steadyMs : lagMs }; // the deploy has watched its tasks
    const path = [...served, ...(was.proxies ?? []).map(({ name }) => name)];
    // New and removed machines change the firewalls too, but only their lists of members.
    const isWalled =
      !changes.subjects.some((name) => changes.has(name, "create", "remove")) &&
      (changes.has(spec.provider, "share") || path.some((name) => changes.has(name, "firewall")));
    if (isWalled || (changes.has("balancer") && was.proxies?.some((one) => one.isEdited))) return { doubtMs: lagMs };
    const nodes = new Set(
      [...versions.keys()].flatMap((id) => before.services.tasks.get(id)?.map((one) => one.nodeId)),
    );
    const isMoved = before.observed.machines.some(({ name, node }) => node && nodes.has(node.id) && changes.has(name));
    return isMoved || path.some((name) => changes.hasDisturbed(name))
      ? {}
      : { excuse: "nothing that serves it was changed" };
  }

  #editsOf(port: number, { before, now, changes, was, is }: Balancers): readonly string[] {
    if (!changes.has("balancer") || !was.settings || !is.settings) return [];
    const own = (all: BalancerSettings) => ({ ...all, ports: all.ports.filter((one) => one.port === port) });
    const left = this.#formerGroups(before).filter((group) => !this.#formerGroups(now).includes(group));
    return [
      ...differences(own(was.settings), own(is.settings)).map(({ what }) => what),
      ...left.map((group) => `stop sending traffic to the group ${group}`),
    ];
  }

  /** The groups that get traffic, although the file no longer says so. */
  #formerGroups(picture: Picture): readonly string[] {
    return servingGroups(picture).filter((group) => !this.#context.spec.balancer?.groups.includes(group));
  }

  /** The worst answer to some requests. */
  async #ask(balancer: FoundBalancer, port: number, signal: AbortSignal): Promise<number | boolean> {
    const host = clientHost(balancer);
    let worst: number | boolean = true;
    for (let left = probes; left > 0; left -= 1) {
      const answer = host !== undefined && (await this.#context.deps.probePort?.(host, port, signal));
      // 400 is what an unexpected PROXY header gets, but a new release may also have begun to check the host name.
      if (!answer || (answer === 400 && this.hasEdit)) return false;
      if (Number(answer) > Number(worst)) worst = answer;
    }
    return worst;
  }

  #ageMs(doubt: string): number {
    const nowMs = this.#context.deps.clock.elapsed();
    const sinceMs = this.#sinceMs.getOrInsert(doubt, nowMs);
    return nowMs - sinceMs;
  }
}

/** The groups to which the balancer sends connections. */
export function servingGroups({ balancer, observed }: Picture): readonly string[] {
  const targets = balancer?.kind === "found" ? balancer.targets : [];
  const names = new Set(targets.flatMap(({ name, state }) => (state === "in" ? name : [])));
  return [...new Set(observed.machines.flatMap(({ name, group }) => (names.has(name) ? group : [])))];
}

function proxyDamage(both: Balancers): readonly TrafficDamage[] {
  const { was, is, changes, isStep } = both;
  return (is.proxies ?? []).flatMap((proxy): TrafficDamage | [] => {
    const { name, state } = proxy;
    const old = was.proxies?.find((one) => one.name === name);
    if (old?.state !== "running" || changes.hasRemoved(name)) return [];
    const isDisturbed = changes.hasDisturbed(name);
    const excuse = isDisturbed ? undefined : "its machine was not changed";
    const finding = proxyFinding(proxy, is.proxies);
    if (finding)
      return { finding, state: state === "stopped" ? "failing" : "starting", excuse, isFinal: state === "blocked" };
    // A port that no other machine serves either is the port's damage.
    const elsewhere = is.proxies?.flatMap(({ ports }) => ports) ?? [];
    const lost = old.ports.filter((port) => !proxy.ports.includes(port) && elsewhere.includes(port));
    if (lost.length === 0 || !(isDisturbed && isStep)) return [];
    const message = `HAProxy on ${name} has no healthy target on ${portsText(lost)}`;
    return { finding: problem("balancer.check-fails", [name], message, belt("status")), state: "starting" };
  });
}

/** The names that had only good addresses. A machine that fails has a damage of its own, and one that is removed takes its name along. */
function recordDamage({ before, now, changes }: Comparison): readonly Damage[] {
  const broken = new Set(recordFindings(before).map(({ subject }) => subject));
  const valuesIn = ({ records }: Picture, name: string): string =>
    `${records?.names.find((one) => one.name === name)?.values ?? ""}`;
  return recordFindings(now).flatMap((finding): Damage | [] => {
    const [had, has] = [valuesIn(before, finding.subject), valuesIn(now, finding.subject)];
    if (had === "" || had === has || broken.has(finding.subject)) return [];
    const isChanged =
      changes.has("dns") || before.observed.machines.some(({ name }) => changes.has(name, "create", "remove"));
    return { finding, state: "failing", excuse: isChanged ? undefined : "belt has not changed it" };
  });
}

function targetsWith(
  status: "healthy" | "unhealthy" | "unknown",
  { targets }: FoundBalancer,
  port: number,
): readonly string[] {
  return targets.flatMap(({ name, state, health }) =>
    state === "in" && health.some((one) => one.port === port && one.status === status) ? name : [],
  );
}

function publishers({ services }: Picture, port: BalancerPort): readonly SwarmService[] {
  return services.judged.flatMap(({ service }) => (publishes(service, port) ? service : []));
}

function publishes({ hostPorts, meshPorts = [] }: SwarmService, { to, check }: BalancerPort): boolean {
  return [...hostPorts, ...meshPorts].some((one) => one === `${to}/tcp` || one === `${check.port}/tcp`);
}
