/** The anonymous volumes of running tasks. An image's `VOLUME` is in no spec, so only a task's node knows it. */
import { type Holding, isAnonymous, keepAnonymous, titleOf, type User } from "../../../core/data/holdings.ts";
import { guardLabelOf, mountsOf } from "../../../core/data/mounts.ts";
import type { Mount, RawObject, SwarmNode } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { fitsOn, nameOf, replicasOf } from "../../../swarm/stacks/spec.ts";
import { dataLabel, disposableLabel, isDisposable } from "../../../swarm/tasks/moving.ts";
import { type Finding, finding, warning } from "../../../util/finding.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { askEach, type Disks } from "./disks.ts";
import type { Subject } from "./subject.ts";

/** How many volumes a message names. */
const mostNamed = 8;

/** The anonymous volumes with files that a service's running tasks have at the paths that `isMeant` picks; empty if there are none. */
async function describeAnonymous(
  disks: Disks,
  spec: RawObject,
  nodes: readonly SwarmNode[],
  { isMeant, hasOneImage }: { readonly isMeant: (target: string) => boolean; readonly hasOneImage: boolean },
): Promise<string> {
  if (guardLabelOf(spec, dataLabel) === "disposable") return "";
  const counts = (mount: Mount): boolean =>
    isMeant(mount.target) && !isDisposable(mount, guardLabelOf(spec, disposableLabel));
  // A node without such a volume stands for the rest, unless an update may have stopped halfway.
  const sample = hasOneImage ? await disks.someTasks(nodes, nameOf(spec)) : [];
  if (
    sample.length > 0 &&
    !sample.flatMap(({ mounts }) => mounts).some((mount) => isAnonymous(mount.source) && counts(mount))
  )
    return "";
  const isOwn = ({ name, isRunning, mount }: User): boolean => name === nameOf(spec) && isRunning && counts(mount);
  const only = ({ kind, users }: Holding): boolean => kind === "anonymous" && users.some(isOwn);
  const answers = await askEach(nodes, (node) => disks.data(node, only));
  const sizeOf = ({ bytes }: Holding): string => (bytes === undefined ? "size unknown" : bytesText(bytes));
  const all = answers.flatMap(({ node, answer = [] }) =>
    answer.map((one) => `${titleOf(one)} (${sizeOf(one)}) on ${machineNameOf(node)}`),
  );
  return all.slice(0, mostNamed).join(", ") + (all.length > mostNamed ? ` and ${all.length - mostNamed} more` : "");
}

function isImages(spec: RawObject, path: string): boolean {
  return !mountsOf(spec).some(({ target }) => target === path);
}

/** What a service loses with the tasks that a change replaces, evicts or scales away. */
export async function lostWithTasks(
  disks: Disks,
  { name, spec, before, isReplaced, runsOn, serving }: Subject,
): Promise<readonly Finding[]> {
  if (!before) return [];
  const shrinks = Number(replicasOf(spec)) < Number(replicasOf(before));
  const nodes = isReplaced || shrinks ? runsOn : runsOn.filter((node) => !fitsOn(spec, node));
  // For a replacement, the guard of mounts reports the volumes that the spec has.
  const isMeant = (path: string): boolean => !isReplaced || isImages(before, path);
  const what = await describeAnonymous(disks, spec, nodes, { isMeant, hasOneImage: serving > 0 });
  const message =
    shrinks && !isReplaced
      ? `each task of ${name} that is scaled away loses its files: ${what}`
      : `${name} loses ${what} when its task is replaced`;
  const severity = guardLabelOf(spec, dataLabel) === "keep" ? "problem" : "warning";
  return what ? [finding(severity, "data.unmounted", name, message, keepAnonymous)] : [];
}

/** What Docker deletes together with a service. */
export async function lostWithService(
  disks: Disks,
  spec: RawObject,
  nodes: readonly SwarmNode[],
): Promise<readonly Finding[]> {
  const what = await describeAnonymous(disks, spec, nodes, { isMeant: () => true, hasOneImage: false });
  return what
    ? [warning("data.destroyed", nameOf(spec), `removing ${nameOf(spec)} deletes ${what}`, keepAnonymous)]
    : [];
}

/** Finds the files that new tasks write into their image's own volume, while there is still time to mount one that lasts. */
export async function unkeptFiles(
  disks: Disks,
  spec: RawObject,
  nodes: readonly SwarmNode[],
): Promise<readonly Finding[]> {
  const what = await describeAnonymous(disks, spec, nodes, {
    isMeant: (path) => isImages(spec, path),
    hasOneImage: true,
  });
  const message = `the image of ${nameOf(spec)} has a volume of its own, and a new task starts without those files: ${what}`;
  return what ? [warning("data.covered", nameOf(spec), message, keepAnonymous)] : [];
}
