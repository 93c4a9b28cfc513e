import type { ClusterSpec } from "../../../config/types.ts";
import { type Holding, holdingsOf, isBelow, isData, notOnDisk } from "../../../core/data/holdings.ts";
import { isKept, isSourceOf, mountsOf, type SpecMount } from "../../../core/data/mounts.ts";
import { type Copy, describeCopies, nodesToSearch, twinFinding, wayBack } from "../../../core/data/twins.ts";
import { usualRoot } from "../../../core/hosts/swarm-state.ts";
import type { RawObject, SwarmNode, TaskRecord } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { fitsOn, modeOf, replicasOf, valueAt } from "../../../swarm/stacks/spec.ts";
import { dataLabel, disposableLabel } from "../../../swarm/tasks/moving.ts";
import { tasksOnNode } from "../../../swarm/tasks/on-node.ts";
import { type Finding, finding, warning } from "../../../util/finding.ts";
import { askEach, type Disks } from "./disks.ts";
import type { Subject } from "./subject.ts";

/** The mounts that tie a service to one node: named volumes on its own disk, and folders on data disks. Pure. */
export function tyingMounts({ machines }: Pick<ClusterSpec, "machines">, spec: RawObject): readonly SpecMount[] {
  const isOnDisk = (path: string): boolean =>
    machines.some(({ disks }) => disks?.some(({ mount }) => isBelow(path, mount)));
  return mountsOf(spec).filter(
    ({ kind, source, driver, hostPath, isLocal, mayBeLost, labels }) =>
      kind !== "anonymous" &&
      driver === "local" &&
      isLocal &&
      !mayBeLost &&
      labels[dataLabel] !== "disposable" &&
      !/\.Node\.|\.Task\.(?!Slot)/.test(source) &&
      (kind === "volume" || isOnDisk(hostPath ?? "")),
  );
}

/** What the nodes have in some mounts. */
export interface Located {
  readonly copies: readonly Copy[];
  /** Whether all of them turn out to be on file servers, which no spec need say. */
  readonly isShared: boolean;
}

/** Asks nodes for the data in these mounts. A folder is asked for on each, a volume only where the engine lists it. */
export async function locate(
  disks: Disks,
  nodes: readonly SwarmNode[],
  mounts: readonly SpecMount[],
): Promise<Located> {
  const listed = await askEach(nodes, async (node) => {
    const volumes = await disks.volumes(node);
    if (!volumes) return [];
    const own = holdingsOf({ volumes, containers: [], services: [], mayHaveRun: () => false }).filter(({ name }) =>
      mounts.some((mount) => !mount.hostPath && isSourceOf(mount, name)),
    );
    const folders = mounts.flatMap(({ kind, source: name, hostPath: path }): Holding | [] =>
      path ? { kind, name, path, fileSystem: "", users: [] } : [],
    );
    return [...own, ...folders];
  });
  const holders = listed.filter(({ answer }) => answer.length > 0);
  // Sizes take time, and only matter for telling copies apart.
  const inspected = holders.map(async ({ node, answer }) =>
    ((await disks.inspect(node, answer, holders.length > 1)) ?? answer).map((holding) => ({ ...holding, node })),
  );
  const all = (await Promise.all(inspected)).flat();
  return {
    copies: all.filter((one) => isData(one, usualRoot)),
    isShared: mounts.every((mount) =>
      all.some(({ name, fileSystem }) => isSourceOf(mount, name) && notOnDisk.includes(fileSystem)),
    ),
  };
}

interface Setting {
  readonly cluster: Pick<ClusterSpec, "machines" | "pinToData">;
  readonly nodes: readonly SwarmNode[];
  readonly disks: Disks;
  readonly tasks: readonly TaskRecord[];
}

/** Finds whether a service could start away from its data, or has done so. */
export async function unpinnedData(
  { name, spec, runsOn, mayRunOn }: Subject,
  { cluster, nodes, disks, tasks }: Setting,
): Promise<Finding | undefined> {
  const mounts = tyingMounts(cluster, spec).filter(isKept);
  const fitting = nodes.filter((node) => fitsOn(spec, node));
  const [on] = runsOn;
  if (modeOf(spec) !== "Replicated" || mounts.length === 0 || fitting.length < 2 || mayRunOn.length === 0)
    return undefined;
  const { copies, isShared } = await locate(disks, on ? nodesToSearch(fitting, tasks) : fitting, mounts);
  if (isShared) return undefined;
  const what = mounts.map(({ title }) => title).join(", ");
  const disposable = `If it can do without those files: "labels: { ${disposableLabel}: '${mounts.map(({ target }) => target).join()}' }".`;
  if ((replicasOf(spec) ?? 1) > 1) {
    if (valueAt(spec, "TaskTemplate", "Placement", "MaxReplicas") === 1 && fitting.length <= Number(replicasOf(spec)))
      return undefined;
    const fix = `To prevent that, make each replica a service with a node of its own, or write under its deploy: "placement: { constraints: [node.hostname == NODE] }". ${disposable}`;
    return warning(
      "data.unpinned",
      name,
      `a replica of ${name} could start on another node, with an empty ${what}`,
      fix,
    );
  }
  const twin = on && twinFinding(name, on, copies);
  if (twin) return twin;
  const former = fitting.find((node) => node !== on && disks.isSilent(node) && tasksOnNode(tasks, node.id).length > 0);
  if (former) {
    const message = `${name} has run on ${machineNameOf(former)}, which cannot be asked and may have its ${what}`;
    return warning("services.left-data", name, message, wayBack(name, former));
  }
  const homes = [...new Set(copies.map(({ node }) => node))];
  const constraint = (host: string): string =>
    `write under its deploy: "placement: { constraints: [node.hostname == ${host}] }"`;
  if (homes.length > 1) {
    const message = `${name} could start on any of these copies: ${describeCopies(copies)}`;
    return finding(
      cluster.pinToData ? "problem" : "warning",
      "data.several-copies",
      name,
      message,
      `To choose one, ${constraint("NODE")}.`,
    );
  }
  // The scheduler has yet to choose the node of a new service, so no name would be safe advice.
  const line =
    constraint((on ?? homes[0])?.hostname ?? "NODE") + (on || homes[0] ? "" : ", with the node that it runs on");
  const fix = `To prevent that, ${cluster.pinToData ? "" : 'add "pinToData: true" to the cluster file and deploy again, or '}${line}. ${disposable}`;
  return warning("data.unpinned", name, `${name} could start on another node, with an empty ${what}`, fix);
}
