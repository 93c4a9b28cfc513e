/** The anonymous volumes of running tasks. An image's `VOLUME` is in no spec, so only a task's node knows it. */
import { type Holding, isBelow, titleOf, type User } from "../../../core/data/holdings.ts";
import { guardLabelOf, isKept, mountsOf } from "../../../core/data/mounts.ts";
import type { RawObject, SwarmNode } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { nameOf } from "../../../swarm/stacks/spec.ts";
import { dataLabel, disposableLabel } from "../../../swarm/tasks/moving.ts";
import { type Finding, finding, warning } from "../../../util/finding.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { askEach, type Disks } from "./disks.ts";
import type { Subject } from "./subject.ts";

/** All tasks of a service have one image, so a few nodes stand for the rest. */
const mostNodes = 8;

const fix = `To keep such data, copy it into a named volume, and mount that at exactly this path. If it is not needed, list the path in the label ${disposableLabel}.`;

/** The anonymous volumes with files that a service's running tasks have at the paths that `isMeant` picks; empty if there are none. */
async function describeAnonymous(
  disks: Disks,
  spec: RawObject,
  nodes: readonly SwarmNode[],
  isMeant: (target: string) => boolean,
): Promise<string> {
  const isOwn = ({ name, isRunning, mount }: User): boolean =>
    name === nameOf(spec) && isRunning && isMeant(mount.target);
  const only = ({ kind, users }: Holding): boolean => kind === "anonymous" && users.some(isOwn);
  const answers = await askEach(nodes.slice(0, mostNodes), (node) => disks.data(node, only));
  const sizeOf = ({ bytes }: Holding): string => (bytes === undefined ? "size unknown" : bytesText(bytes));
  return answers
    .flatMap(({ node, answer = [] }) =>
      answer.map((one) => `${titleOf(one)} (${sizeOf(one)}) on ${machineNameOf(node)}`),
    )
    .join(", ");
}

function isImages(spec: RawObject, path: string): boolean {
  return !mountsOf(spec).some(({ target }) => target === path);
}

/** What a service that keeps data has in its image's volumes, and loses with its tasks. Other services are not asked, for speed. */
export async function lostWithTasks(
  disks: Disks,
  { name, spec, before, mounts, mountsBefore, isReplaced, runsOn }: Subject,
): Promise<readonly Finding[]> {
  const label = guardLabelOf(spec, dataLabel);
  const keepsData = label === "keep" || [...mounts, ...mountsBefore].some(isKept);
  if (!before || !isReplaced || label === "disposable" || !keepsData) return [];
  const what = await describeAnonymous(disks, before, runsOn, (path) => isImages(before, path));
  const message = `${name} loses ${what} when its task is replaced`;
  return what ? [finding(label === "keep" ? "problem" : "warning", "data.unmounted", name, message, fix)] : [];
}

/** What Docker deletes together with a service. */
export async function lostWithService(
  disks: Disks,
  spec: RawObject,
  nodes: readonly SwarmNode[],
): Promise<readonly Finding[]> {
  const what = await describeAnonymous(disks, spec, nodes, () => true);
  return what ? [warning("data.destroyed", nameOf(spec), `removing ${nameOf(spec)} deletes ${what}`, fix)] : [];
}

/** Finds an image's volume that lies below a mount of a new task, and so takes the files that were meant for that mount. */
export async function hiddenMounts(
  disks: Disks,
  spec: RawObject,
  nodes: readonly SwarmNode[],
): Promise<readonly Finding[]> {
  const kept = mountsOf(spec).filter(isKept);
  const isInside = (path: string): boolean => isImages(spec, path) && kept.some(({ target }) => isBelow(path, target));
  const what = await describeAnonymous(disks, spec, nodes, isInside);
  const message = `the image of ${nameOf(spec)} has a volume of its own inside one that you mount, and a new task starts without those files: ${what}`;
  return what ? [warning("data.covered", nameOf(spec), message, fix)] : [];
}
