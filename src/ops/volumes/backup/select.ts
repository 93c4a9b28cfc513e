/** Which volumes are backed up, and how: the labels of their services say. */

import { backupLabels } from "../../../core/data/backup-names.ts";
import { holdingsOf, isData, keepsData, titleOf } from "../../../core/data/holdings.ts";
import { guardLabelOf } from "../../../core/data/mounts.ts";
import { usualRoot } from "../../../core/hosts/swarm-state.ts";
import type { EngineContainer } from "../../../swarm/engine.ts";
import { BeltError } from "../../../util/errors.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { whyUnstoppable } from "../services.ts";
import {
  companionsOf,
  type Mounter,
  mountsAmong,
  noSuchVolume,
  refuseMoving,
  type Survey,
  servicesOn,
} from "../survey.ts";
import { roleOf, serviceIdOf, type VolumeHost } from "../volume-host.ts";
import type { VolumeBackup } from "./restic.ts";

export { backupLabels };

/** Volumes of one machine that are backed up at one moment, because a service has them all. */
export interface Unit {
  readonly host: VolumeHost;
  readonly volumes: readonly string[];
}

/** The volumes with these names, or all that may hold data; and what else holds data, and is not backed up. Pure. */
export function unitsIn(
  seen: Survey,
  names: readonly string[],
): { readonly units: readonly Unit[]; readonly omitted: readonly string[] } {
  const [units, omitted]: [Unit[], string[]] = [[], []];
  const services = seen.services.map(({ service }) => service);
  const off = seen.services.flatMap(({ spec, service }) =>
    guardLabelOf(spec, backupLabels.method) === "off" ? service.id : [],
  );
  for (const host of seen.hosts) {
    const wanted: string[] = [];
    for (const holding of holdingsOf({ ...host, services, mayHaveRun: () => true })) {
      const { name, kind, path, users } = holding;
      const volume = host.get(name);
      // A volume that is only read has data too.
      const owners = kind === "volume" ? users.filter(({ label }) => label !== "disposable") : users.filter(keepsData);
      const writers = owners.some(keepsData) ? owners.filter(keepsData) : owners;
      const isUnwanted = users.length > 0 && writers.every(({ serviceId = "" }) => off.includes(serviceId));
      const isDue =
        !isUnwanted && holding.fileSystem !== "tmpfs" && isData({ ...holding, users: [], fileSystem: "" }, usualRoot);
      if (names.length > 0 ? !names.includes(name) : !isDue || (volume && roleOf(volume) !== "volume")) continue;
      if (kind === "volume" && volume?.driver === "local" && path !== undefined) wanted.push(name);
      else if (writers.some(({ isRunning }) => isRunning) && (volume || kind === "bind"))
        omitted.push(`${titleOf(holding)} on ${host.name}`);
    }
    for (const name of wanted)
      if (!units.some((unit) => unit.host === host && unit.volumes.includes(name)))
        units.push({ host, volumes: companionsOf(seen, host, name, wanted) });
  }
  const lacking = names.find((name) => !units.some(({ volumes }) => volumes.includes(name)));
  if (lacking === undefined) return { units, omitted };
  refuseMoving(seen, [lacking]);
  if (!seen.hosts.some((host) => host.get(lacking))) throw noSuchVolume(seen, lacking);
  throw new BeltError("usage.invalid", `${lacking} is anonymous, a plug-in's, or not on its machine's disk`, {
    hint: "belt backs up named volumes of the local driver. Back this one up where its files are.",
  });
}

/** How one volume is backed up. */
export interface Method {
  readonly volume: string;
  readonly method: VolumeBackup["method"];
  readonly dump?: { readonly container: string; readonly command: string };
  /** For files that are copied while something writes them, unless a label allows that. */
  readonly warning?: string;
}

/** The running container of a service with a volume. */
export function containerOf(host: VolumeHost, { service }: Mounter, volume: string): EngineContainer | undefined {
  return host.usersOf([volume]).find((one) => one.isRunning && serviceIdOf(one) === service.id);
}

/** The method for each volume of a unit, and the services to stop. Pure. @throws BeltError `usage.invalid` for labels that cannot work. */
export function methodsOf(
  seen: Survey,
  { host, volumes }: Unit,
): { readonly methods: readonly Method[]; readonly stops: readonly Mounter[] } {
  refuseMoving(seen, volumes);
  const stops = new Set<Mounter>();
  const methods = volumes.map((volume): Method => {
    const writes = (service: Mounter): boolean => mountsAmong(service, [volume]).some(({ isReadOnly }) => !isReadOnly);
    const writers = servicesOn(seen, host, [volume]).filter(writes);
    const wishes = writers.map(wishOf);
    const running = host
      .usersOf([volume])
      .filter(
        ({ isRunning, mounts }) =>
          isRunning && mounts.some(({ source, isReadOnly }) => source === volume && !isReadOnly),
      );
    if (running.length === 0 && writers.every(({ tasks }) => tasks.length === 0)) return { volume, method: "idle" };
    for (const service of writers) {
      const command = dumpOf(service, volume);
      const container = containerOf(host, service, volume)?.name;
      if (command && container) return { volume, method: "dump", dump: { container, command } };
      if (command)
        throw invalid(`${service.name} does not run, so it cannot dump ${volume}`, `See why: belt ps ${service.name}`);
    }
    if (wishes.includes("stop")) {
      const active = writers.filter(({ tasks }) => tasks.length > 0);
      const plain = running.find((one) => serviceIdOf(one) === undefined);
      const [why] = [
        ...active.flatMap((one) => whyUnstoppable(one, host) ?? []),
        ...(plain ? [`${plain.name} is no task`] : []),
      ];
      if (why)
        throw invalid(`cannot stop what writes ${volume}: ${why}`, `Use the label ${backupLabels.dump} instead.`);
      for (const service of active) stops.add(service);
      return { volume, method: "stop" };
    }
    const warning = `${volume} is copied while ${(writers[0] ?? running[0])?.name} runs, and such a copy of a database may not open. Give the service the label ${backupLabels.method}=stop or ${backupLabels.dump}=COMMAND; for plain files, ${backupLabels.method}=live`;
    return { volume, method: "live", ...(!wishes.includes("live") && { warning }) };
  });
  return { methods, stops: [...stops] };
}

function wishOf({ name, spec }: Mounter): string | undefined {
  const wish = guardLabelOf(spec, backupLabels.method);
  if (wish === undefined || ["stop", "live", "off"].includes(wish)) return wish;
  throw invalid(
    `the label ${backupLabels.method} of ${name} is "${visibleLine(wish)}"`,
    `Set it to stop, live or off. A dump command goes into ${backupLabels.dump}.`,
  );
}

function dumpOf(service: Mounter, volume: string): string | undefined {
  const { name, spec, mounts } = service;
  const [command, path] = [guardLabelOf(spec, backupLabels.dump), guardLabelOf(spec, backupLabels.path)];
  if (!command) return undefined;
  const written = mounts.filter(({ kind, isReadOnly, mayBeLost }) => kind === "volume" && !isReadOnly && !mayBeLost);
  const [meant, ...more] = written.filter(({ target }) => (path ?? target) === target);
  if (meant && more.length === 0) return mountsAmong(service, [volume]).includes(meant) ? command : undefined;
  throw invalid(
    `it is not clear which volume the dump of ${name} stands for`,
    `Set its label ${backupLabels.path} to one of: ${visibleLine(written.map(({ target }) => target).join(", "))}`,
  );
}

function invalid(message: string, hint: string): BeltError {
  return new BeltError("usage.invalid", message, { hint });
}
