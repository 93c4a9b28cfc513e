/** What is refused before a move changes anything. */

import { type Holding, holdingsOf, isData, keepsData, locationOf, titleOf } from "../../../core/data/holdings.ts";
import { inspectFiles } from "../../../core/data/local-volumes.ts";
import { describeCopy } from "../../../core/data/twins.ts";
import { usualRoot } from "../../../core/hosts/swarm-state.ts";
import { refuseHalted } from "../../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { BeltError } from "../../../util/errors.ts";
import { belt, type Finding, problem } from "../../../util/finding.ts";
import { unstoppableHint, whyMisfit, whyUnstoppable } from "../services.ts";
import { companionsOf, type Mounter, mountsAmong, refuseMoving, type Survey, servicesOn } from "../survey.ts";
import { incomingName, lackOfRoom, type Room, roleOf, type VolumeHost } from "../volume-host.ts";

/** Volumes that can move, and only together, with their services. */
export interface Load {
  readonly from: VolumeHost;
  readonly volumes: readonly string[];
  readonly services: readonly Mounter[];
  readonly size: Room;
}

/** Finds what moves with a volume. @throws BeltError `guard.data` if something of that cannot; `usage.invalid` without rsync. */
export async function loadOf(seen: Survey, from: VolumeHost, volume: string, signal: AbortSignal): Promise<Load> {
  const plain = from.volumes.filter(
    (one) => one.driver === "local" && !one.options["device"] && roleOf(one) !== "marker",
  );
  const volumes = companionsOf(
    seen,
    from,
    volume,
    plain.map(({ name }) => name),
  );
  const services = servicesOn(seen, from, volumes);
  const refuse = (why: string | undefined, hint: string): void => {
    if (why !== undefined) throw new BeltError("guard.data", `cannot move ${volume}: ${why}`, { hint });
  };
  refuseMoving(seen, volumes);
  for (const name of volumes)
    refuse(
      await from.whyFixed(name, signal),
      "Only plain volumes of the local driver can move, if nothing but services mounts them.",
    );
  for (const service of services) {
    refuseHalted(service.spec);
    refuse(whyUnstoppable(service, from), unstoppableHint(service));
    const named = mountsAmong(service, volumes).find(({ source }) => /\.Node\.|\.Task\.(?!Slot)/.test(source));
    refuse(
      named && `${service.name} mounts ${named.source}, which is another volume on another node`,
      "Give the volume a fixed name.",
    );
  }
  const ids = services.map(({ service }) => service.id);
  const holdings = holdingsOf({ ...from, services: services.map(({ service }) => service), mayHaveRun: () => true });
  const stranger = from
    .usersOf(volumes)
    .find(({ isRunning, labels }) => isRunning && !ids.includes(labels["com.docker.swarm.service.id"] ?? ""));
  refuse(
    stranger && `the container ${stranger.name} runs with it`,
    "Remove that container, or copy the files into a named volume.",
  );
  const staying = holdings.filter(
    (one) =>
      !volumes.includes(one.name) &&
      isData(one, usualRoot) &&
      one.users.some(
        (user) => keepsData(user) && ids.includes(user.serviceId ?? "") && (user.isRunning || one.kind !== "anonymous"),
      ),
  );
  const [inspected, size] = await Promise.all([
    inspectFiles(from.session.connection, staying, false, signal),
    from.measure(volumes, signal),
    from.lacks("rsync", signal),
  ]);
  const left = inspected.find((one) => isData(one, usualRoot));
  refuse(
    left && `${left.users[0]?.name} also keeps data in the ${titleOf(left)}, which cannot move`,
    `Copy those files into a named volume. If the service can do without them, give it the label belt.data.disposable=${left?.users[0]?.mount.target}`,
  );
  return { from, volumes, services, size };
}

/** What keeps a machine from taking a load besides those that are `coming` already. @throws BeltError `usage.invalid` without rsync. */
export async function obstacleAt(
  seen: Survey,
  to: VolumeHost,
  { load, coming = [] }: { readonly load: Load; readonly coming?: readonly Load[] },
  signal: AbortSignal,
): Promise<Finding | undefined> {
  const { from, volumes, services } = load;
  const all = [...coming, load];
  const found = (message: string, fix = "Choose another node."): Finding =>
    problem("data.unfit-target", to.name, message, fix);
  if (services.length > 0 && !(to.node && isOpen(to.node)))
    return found(
      `${to.name} takes no tasks`,
      `Choose another node, or if it is drained: ${belt("swarm activate", to.name)}`,
    );
  const misfit =
    to.node &&
    whyMisfit(
      seen,
      all.flatMap((one) => one.services),
      to.node,
    );
  if (misfit) return found(misfit, "Choose another node, or give this one what the service asks for.");
  for (const name of volumes) {
    if (coming.some((one) => one.volumes.includes(name))) return found(`${to.name} gets another volume ${name}`);
    if (!to.get(name)) continue;
    const fixed = await to.whyFixed(name, signal);
    if (fixed) return found(fixed);
    if (to.usersOf([name]).some(({ isRunning }) => isRunning))
      return found(`a task on ${to.name} runs with a volume ${name} of its own`);
    if ((await to.measure([name], signal)).files > 0) return await twinObstacle(load, to, name, signal);
  }
  const paths = services.flatMap(({ mounts }) =>
    mounts.flatMap(({ hostPath }) => (hostPath?.includes("{{") ? [] : (hostPath ?? []))),
  );
  const binds = paths.map((path): Holding => ({ kind: "bind", name: path, path, fileSystem: "", users: [] }));
  const [inspected, free, arrived, here, there] = await Promise.all([
    inspectFiles(to.session.connection, binds, false, signal),
    to.free(signal),
    to.measure(volumes.map(incomingName), signal),
    from.session.engine.info(signal),
    to.session.engine.info(signal),
    to.lacks("rsync", signal),
  ]);
  const missing = inspected.find(({ fileSystem }) => fileSystem === "missing");
  if (missing)
    return found(`the ${titleOf(missing)} is missing on ${to.name}`, "Create that path there, or choose another node.");
  // Docker makes an empty volume in place of one that somebody has prepared by hand.
  const prepared = from.volumes.find(
    (one) =>
      (one.driver !== "local" || locationOf(one).path !== one.path) &&
      !to.get(one.name) &&
      services.some((service) =>
        mountsAmong(service, [one.name]).some(({ driver, options }) => driver === "local" && !options["device"]),
      ),
  );
  if (prepared)
    return found(`the volume ${prepared.name} is missing on ${to.name}`, `Create it there as it is on ${from.name}.`);
  if (!here.remapsUsers !== !there.remapsUsers)
    return found(`only one of ${from.name} and ${to.name} runs with userns-remap`);
  const needed = (key: keyof Room): number => all.reduce((sum, { size }) => sum + size[key], -arrived[key]);
  const lack = lackOfRoom(to.name, { bytes: needed("bytes"), files: needed("files") }, free);
  return lack ? found(lack, `Choose another node, or make room there: ${belt("prune", to.name)}`) : undefined;
}

/** A volume that is in the way may be the original, from which the services have strayed. Only a younger one is offered for removal. */
async function twinObstacle(
  { from, services: [service] }: Load,
  to: VolumeHost,
  name: string,
  signal: AbortSignal,
): Promise<Finding> {
  const [own, twin] = await Promise.all([from.inspect(name, signal), to.inspect(name, signal)]);
  const both = [twin && describeCopy(twin, to.name), own && describeCopy(own, from.name)].join(", beside ");
  const isYounger = twin?.isEmpty || (own?.createdMs && twin?.createdMs && twin.createdMs >= own.createdMs);
  const fix = isYounger
    ? belt("volume rm", name, "--node", to.name).explained(`If the copy on ${to.name} is not needed: `)
    : service &&
      belt("service pin", service.name, to.name).explained(
        `The copy on ${to.name} may be the original. To run on it, and keep both: `,
      );
  return problem(
    "data.unfit-target",
    to.name,
    `${to.name} has a volume ${name} with data: ${both}`,
    fix ?? "Choose another node.",
  );
}
