import type { DnsSpec } from "../../providers/dns/dns.ts";
import { fullName } from "../../providers/dns/zone-file.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { messageOf } from "../../util/errors.ts";
import { belt, type Finding, problem, unknown } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { canonical, isPointer, valuesOf } from "../resources/dns/answers.ts";
import { openDnsService } from "../resources/dns/index.ts";
import { inChildZones } from "../resources/dns/obstacles.ts";
import type { Picture, PictureContext, RecordsStatus } from "./picture.ts";
import { proxyFinding } from "./proxies.ts";

/** How long a DNS service may take to list a zone, in milliseconds. */
const answerMs = 10_000;

const lastRead = new WeakMap<DnsSpec, { readonly atMs: number; readonly status: RecordsStatus }>();

/** Lists the file's names. Those who poll accept an answer of `maxAgeMs`, because DNS services limit their calls. */
export async function recordsStatus(
  context: PictureContext,
  dns: DnsSpec,
  maxAgeMs: number,
  signal: AbortSignal,
): Promise<RecordsStatus> {
  const { clock } = context.deps;
  const last = lastRead.get(dns);
  if (last && clock.elapsed() - last.atMs < maxAgeMs) return last.status;
  const ask = async (inner: AbortSignal): Promise<RecordsStatus> => {
    const { plugin, findZone } = await openDnsService(context, dns);
    const zone = await findZone(dns.zone, inner);
    if (!zone) return { names: [], error: `${plugin.title} shows these credentials no zone ${dns.zone}` };
    const [sets, hidden] = await Promise.all([zone.list(inner), inChildZones(zone, dns, inner)]);
    const names = dns.records.map(({ name, target }) => ({
      name: fullName(name, dns.zone),
      target,
      values: sets.filter((set) => set.name === name && isPointer(set)).flatMap(valuesOf),
      obstacle: hidden.find(({ key }) => key.at(-1) === name),
    }));
    return { names };
  };
  const status = await withDeadline({ ms: answerMs, what: "no answer" }, clock, signal, ask).catch((error: unknown) => {
    signal.throwIfAborted();
    return { names: [], error: visibleLine(messageOf(error)) };
  });
  lastRead.set(dns, { atMs: clock.elapsed(), status });
  return status;
}

/** The names that lead nowhere. One whose target does not exist needs no record. Pure. */
export function recordFindings({ records, balancer, observed: { machines } }: Picture): readonly Finding[] {
  if (records?.error !== undefined)
    return [unknown("dns.unknown", "dns", `the state of the DNS records is unknown: ${records.error}`)];
  const found = balancer?.kind === "found" ? balancer : undefined;
  const ofBalancer = [...(found?.addresses ?? []).map(canonical), found?.hostname?.toLowerCase().replace(/\.$/, "")];
  const owners = new Map(
    machines.flatMap((view) =>
      [view.machine?.publicAddress, view.machine?.privateAddress].flatMap((one) =>
        one ? [[canonical(one), view]] : [],
      ),
    ),
  );
  return (records?.names ?? []).flatMap(({ name, target, values, obstacle }) => {
    if (obstacle) return problem("dns.other-zone", name, obstacle.message, obstacle.hint);
    if (target.kind === "balancer" && !found) return [];
    const exists =
      target.kind === "balancer" ||
      machines.some((view) => view.machine && target.name === (target.kind === "group" ? view.group : view.name));
    if (values.length === 0 && exists) return problem("dns.missing", name, `${name} has no DNS record`, belt("up"));
    const dead = (what: string, fix: Finding["fix"] = belt("up")): Finding =>
      problem("dns.dead-address", name, visibleLine(`${name} points at ${what}`), fix);
    return values.flatMap((value) => {
      const view = owners.get(value);
      if (!view) return ofBalancer.includes(value) ? [] : dead(`${value}, which is not an address of the cluster`);
      if (view.machine?.state.kind === "stopped") return dead(`${view.name}, which is stopped`);
      if (view.node?.status === "down") return dead(`${view.name}, which is down`, `repair or remove ${view.name}`);
      const proxy = target.kind === "balancer" && found?.proxies?.find((one) => one.name === view.name);
      if (!proxy || (proxy.state !== "stopped" && proxy.state !== "blocked")) return [];
      return dead(`${view.name}, where HAProxy does not run`, proxyFinding(proxy, found?.proxies)?.fix);
    });
  });
}
