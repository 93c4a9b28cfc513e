import { emit, type LiveCluster } from "../../core/context.ts";
import { type Holding, holdingsOf } from "../../core/data/holdings.ts";
import { inspectFiles } from "../../core/data/local-volumes.ts";
import { isKept, isSourceOf, type SpecMount } from "../../core/data/mounts.ts";
import { describeCopy } from "../../core/data/twins.ts";
import { conclude } from "../../core/run/outcome.ts";
import type { DataLossConsent } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Outcome } from "../../state/result.ts";
import { pinnedSpec, refuseHalted } from "../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { isSameSpec } from "../../swarm/tasks/previous-spec.ts";
import { releasedSpec } from "../../swarm/tasks/temporary-spec.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { noSuchName } from "../tasks/select.ts";
import { lostByStopping } from "./anonymous.ts";
import { ServiceGroup, unstoppableHint, usualStartMs, whyMisfit, whyUnstoppable } from "./services.ts";
import { companionsOf, hostOf, type Mounter, mountsAmong, type Survey, servicesOn, survey } from "./survey.ts";
import { roleOf, type VolumeHost } from "./volume-host.ts";

/** A service, and the machine whose copy of its data it is to run on. */
export interface ServicePin extends DataLossConsent {
  readonly service: string;
  readonly node: string;
  /** How long it may take to run there, in milliseconds; 5 minutes by default. */
  readonly timeoutMs?: number | undefined;
}

/** Ties a service to a node, together with those that share its volumes. No file is copied or deleted. @throws BeltError `guard.data` */
export async function pinService(context: LiveCluster, wish: ServicePin, signal: AbortSignal): Promise<Outcome> {
  const results = new RunResults(context);
  const seen = await survey(context, signal);
  const service = seen.services.find(({ name }) => name === wish.service);
  if (!service)
    throw noSuchName(
      visibleLine(wish.service),
      seen.services.map(({ name }) => name),
      "service",
    );
  const to = hostOf(seen, wish.node);
  const from = seen.hosts.find(({ node }) => node && node.id === service.tasks[0]?.nodeId);
  const services = from ? withCompanions(seen, from, service) : [service];
  const names = services.map(({ name }) => name);
  for (const { spec } of services) refuseHalted(spec);
  const refuse = (why: string | undefined, hint: string): void => {
    if (why) throw new BeltError("guard.data", `cannot pin ${service.name} to ${to.name}: ${why}`, { hint });
  };
  if (!from && service.tasks.length > 0) {
    const home = seen.managers.observed.machines.find(({ node }) => node?.id === service.tasks[0]?.nodeId);
    refuse(
      `it has a task on ${home?.name ?? "a node"}, whose volumes cannot be read`,
      "Start or repair that machine, or wait until the swarm lists it as down. See what is wrong: belt status",
    );
  }
  for (const one of services) refuse(whyUnstoppable(one, from ?? to), unstoppableHint(one));
  if (from !== to) {
    const activate = `If it is drained: ${belt("swarm activate", to.name)}`;
    refuse(to.node && isOpen(to.node) ? undefined : `${to.name} takes no tasks`, activate);
    refuse(
      to.node && whyMisfit(seen, services, to.node),
      "Choose another node, or give this one what the service asks for.",
    );
    const [marker] = to.volumes.filter(
      (one) => roleOf(one) === "marker" && mountsAmong(service, [one.name]).length > 0,
    );
    refuse(
      marker && `${marker.name} was moved away from it`,
      `To move it back: ${belt("volume move", marker?.name ?? "", to.name)}`,
    );
    const [there, here] = await Promise.all([dataOf(services, to, signal), from ? dataOf(services, from, signal) : []]);
    const has = (data: readonly Holding[], mount: SpecMount): boolean =>
      data.some(({ name, isEmpty }) => !isEmpty && isSourceOf(mount, name));
    // Data that never was on either node cannot be missed, and a first mount may still be empty beside a second.
    const kept = services.flatMap(({ mounts }) => mounts.filter(isKept));
    const [lacking] = kept.some((mount) => has(there, mount))
      ? kept.filter((mount) => has(here, mount) && !there.some(({ name }) => isSourceOf(mount, name)))
      : kept.filter((mount) => !from || has(here, mount));
    if (lacking && !wish.allowDataLoss) {
      const way = lacking.kind === "volume" ? `${wayToData(seen, lacking, from, to)}\n` : "";
      refuse(`it has no data in the ${lacking.title}`, `${way}To start without that data: --allow-data-loss`);
    }
    for (const { message, fix } of from && !wish.allowDataLoss ? await lostByStopping(from, services, signal) : [])
      refuse(message, `${fix}\nTo start without those files: --allow-data-loss`);
    const note = (message: string): void => emit(context, { event: "note", message });
    for (const one of there) note(`${service.name} gets ${describeCopy(one, to.name)}`);
    for (const one of here.filter(({ isEmpty }) => !isEmpty))
      note(`${describeCopy(one, from?.name ?? "")} stays as it is; what was written there is not merged`);
  }
  const hostname = to.node?.hostname ?? to.name;
  results.changed = services.some(({ spec }) => !isSameSpec(pinnedSpec(releasedSpec(spec), hostname), spec));
  const group = new ServiceGroup(context, seen.managers, names);
  if (from !== to) await group.startOn(to, signal);
  else if (results.changed) await group.change((spec) => pinnedSpec(releasedSpec(spec), hostname), signal);
  const expected = services.flatMap(({ name, desired }) => (from !== to && desired > 0 ? name : []));
  const verdict = await group.judge(expected, wish.timeoutMs ?? usualStartMs, signal);
  if (typeof verdict === "string")
    throw new BeltError("volume.failed", `on ${to.name}, ${verdict}`, {
      hint: `See why: ${belt("logs", service.name)}${from ? `\nTo go back: ${belt("service pin", service.name, from.name)}` : ""}`,
    });
  return conclude(context, results, [], `belt ps ${service.name}`);
}

/** How a volume gets to a machine, by where it was found. The service's own copy counts, or else the only one. */
function wayToData(seen: Survey, mount: SpecMount, from: VolumeHost | undefined, to: VolumeHost): string {
  const copies = seen.hosts
    .filter((host) => host !== to)
    .flatMap((host) => host.volumes.map((volume) => ({ host, volume })))
    .filter(({ volume }) => roleOf(volume) === "volume" && isSourceOf(mount, volume.name));
  const unasked = compressNames(seen.silent.map(({ name }) => name));
  const copy = copies.find(({ host }) => host === from) ?? (copies.length === 1 && !unasked ? copies[0] : undefined);
  if (copy)
    return `To take the data along: ${belt("volume move", copy.volume.name, to.name, "--from", copy.host.name)}`;
  if (unasked) return `The data may be on ${unasked}, which cannot be asked. See what is wrong: belt status`;
  if (copies.length > 0) return "Several machines have such a volume. Compare them: belt volume ls";
  const backup = seen.record.backups.find(({ volume }) => isSourceOf(mount, volume));
  if (!backup) return "No other machine has that volume, and the swarm knows of no backup.";
  const restore = belt("volume restore", backup.volume, "--node", to.name, "--replace");
  return `No other machine has that volume. To restore its backup: ${restore}`;
}

function withCompanions(seen: Survey, host: VolumeHost, service: Mounter): readonly Mounter[] {
  const kept = seen.services.flatMap(({ mounts }) => mounts.filter(isKept));
  const all = host.volumes.flatMap(({ name }) => (kept.some((mount) => isSourceOf(mount, name)) ? name : []));
  const volumes = all.flatMap((name) =>
    mountsAmong(service, [name]).length > 0 ? companionsOf(seen, host, name, all) : [],
  );
  const others = servicesOn(seen, host, volumes).filter((one) => one.tasks.length > 0 && !whyUnstoppable(one, host));
  return [...new Set([service, ...others])];
}

async function dataOf(
  services: readonly Mounter[],
  host: VolumeHost,
  signal: AbortSignal,
): Promise<readonly Holding[]> {
  const mounts = services.flatMap((one) => one.mounts.filter(isKept));
  const all = holdingsOf({ ...host, services: services.map(({ service }) => service), mayHaveRun: () => true });
  const own = all.filter(({ name }) => mounts.some((mount) => isSourceOf(mount, name)));
  return await inspectFiles(host.session.connection, own, true, signal);
}
