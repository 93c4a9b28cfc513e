import { type Holding, isBelow, titleOf, type User } from "../../../core/data/holdings.ts";
import { isNotedOn } from "../../../core/data/homes.ts";
import { guardLabelOf, isSourceOf, mountsOf, type SpecMount } from "../../../core/data/mounts.ts";
import { type Copy, describeCopies, isCurrentCopy } from "../../../core/data/twins.ts";
import { onMachines } from "../../../core/hosts/on-machines.ts";
import type { SwarmNode } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { fitsOn, labelOf, modeOf, nameOf, stackLabel } from "../../../swarm/stacks/spec.ts";
import { dataLabel } from "../../../swarm/tasks/moving.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { hasPlatform, platformsIn } from "../../../swarm/tasks/platforms.ts";
import { type Finding, finding, problem, warning } from "../../../util/finding.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { replacesTasks } from "../differences.ts";
import type { StackPlan } from "../plan.ts";
import { askEach, type Disks } from "./disks.ts";
import { lostWithService, lostWithTasks } from "./image-volumes.ts";
import type { Subject } from "./subject.ts";
import { locate } from "./unpinned.ts";

/** What the guard looks at. */
export interface Guarded {
  readonly plan: StackPlan;
  readonly subjects: readonly Subject[];
  readonly nodes: readonly SwarmNode[];
  readonly disks: Disks;
  /** Whether the cluster file or the command lets services leave their nodes. */
  readonly mayMove: boolean;
}

/** Where a volume is looked for. */
interface Search {
  readonly mount: SpecMount;
  readonly fitting: readonly SwarmNode[];
  readonly excluded: readonly SwarmNode[];
  /** Whether the service neither exists nor replaces one that does. */
  readonly isNew: boolean;
}

/** Finds the data that services part from: they start on another node, mount something else, or come back under another name. */
export async function dataLeftBehind(guarded: Guarded): Promise<readonly Finding[]> {
  const { plan, subjects, disks, mayMove } = guarded;
  const found = await Promise.all([
    ...subjects.flatMap((subject) => [
      mayMove ? [] : movedAway(guarded, subject),
      unmounted(guarded, subject),
      lostWithTasks(disks, subject),
      covered(guarded, subject),
      ofOtherStack(guarded, subject),
    ]),
    ...plan.removes.flatMap((name) => [
      ofRemoved(guarded, name),
      lostWithService(disks, plan.live.services.get(name)?.asDeployed ?? {}, plan.nodesOf(name)),
    ]),
  ]);
  return found.flat();
}

function keepsData({ isLocal, isReadOnly, mayBeLost }: SpecMount): boolean {
  return isLocal && !isReadOnly && !mayBeLost;
}

/** The data of a service's mounts on each node. Nodes without any are left out; those that cannot be asked are not. */
async function dataOf(
  disks: Disks,
  nodes: readonly SwarmNode[],
  { service, mounts, measures }: { service?: string; mounts: readonly SpecMount[]; measures: boolean },
): Promise<readonly { readonly node: SwarmNode; readonly text: string; readonly users: readonly User[] }[]> {
  const isOf = ({ kind, name, users }: Holding, mount: SpecMount): boolean =>
    mount.kind === "anonymous"
      ? kind === "anonymous" && users.some((user) => user.name === service && user.mount.target === mount.target)
      : isSourceOf(mount, name);
  const only = (holding: Holding): boolean => mounts.some((mount) => isOf(holding, mount));
  const sized = (holding: Holding): string =>
    `${titleOf(holding)}${measures ? ` (${holding.bytes === undefined ? "size unknown" : bytesText(holding.bytes)})` : ""}`;
  const answers = await askEach(mounts.length > 0 ? nodes : [], (node) => disks.data(node, only, measures));
  return answers.flatMap(({ node, answer }) => {
    const what = answer?.map(sized).join(", ") ?? `any data in ${mounts.map(({ title }) => title).join(", ")}`;
    const users = answer?.flatMap((holding) => holding.users) ?? [];
    return what === "" ? [] : { node, text: `${what} on ${machineNameOf(node)}`, users };
  });
}

/** The nodes that list one of these volumes; of those that cannot be asked, the ones that a watcher has seen with data. */
async function nodesListing(
  disks: Disks,
  nodes: readonly SwarmNode[],
  mounts: readonly SpecMount[],
): Promise<readonly SwarmNode[]> {
  const volumes = mounts.filter(({ kind }) => kind === "volume");
  const answers = await askEach(volumes.length > 0 ? nodes : [], (node) => disks.volumes(node));
  return answers
    .filter(
      ({ node, answer }) =>
        answer?.some(({ name }) => volumes.some((mount) => isSourceOf(mount, name))) ??
        isNotedOn(
          node,
          volumes.map(({ source }) => source),
        ),
    )
    .map(({ node }) => node);
}

/** Where the data of a service in the swarm is: with its tasks, or on the disks if it has none. */
async function homesOf(
  { plan, nodes, disks }: Guarded,
  name: string,
  mounts: readonly SpecMount[],
): Promise<readonly SwarmNode[]> {
  const running = plan.nodesOf(name);
  if (running.length > 0) return running;
  const allowed = nodes.filter((node) => fitsOn(plan.live.services.get(name)?.asDeployed ?? {}, node));
  return allowed.length === 1 ? allowed : await nodesListing(disks, allowed, mounts);
}

async function movedAway(guarded: Guarded, subject: Subject): Promise<readonly Finding[]> {
  const { plan, nodes, disks } = guarded;
  const { name, spec, before, changed, runsOn, mayRunOn, isPlacedAnew, isRetried } = subject;
  const own = subject.mounts.filter((mount) => keepsData(mount) && mount.kind !== "anonymous");
  const heldBy = (service: string): readonly SpecMount[] =>
    mountsOf(plan.live.services.get(service)?.asDeployed ?? {}).filter(
      (mount) => keepsData(mount) && own.some(({ place }) => place === mount.place),
    );
  // A renamed service has the data of the one that it replaces.
  const holder = before ? name : plan.removes.find((other) => heldBy(other).length > 0);
  const held = holder === undefined ? own : heldBy(holder);
  const startsAnew = isRetried || replacesTasks(changed) || (runsOn.length === 0 && isPlacedAnew);
  if (modeOf(spec) !== "Replicated" || held.length === 0 || !(startsAnew || isPlacedAnew)) return [];
  // An image that runs nowhere moves nothing, and has its own finding.
  if (mayRunOn.length === 0 && !runsOn.some((node) => hasPlatform(node, platformsIn(spec)))) return [];
  const fitting = nodes.filter((node) => fitsOn(spec, node));
  const homes = await (holder === undefined ? nodesListing(disks, fitting, held) : homesOf(guarded, holder, held));
  const mayMove = startsAnew && mayRunOn.some((node) => isOpen(node) && !homes.includes(node));
  const isIdle = plan.nodesOf(holder ?? name).length === 0;
  // Without tasks, a copy on a node that no longer fits may be an old one.
  const hasHome = isIdle && homes.some((node) => fitsOn(spec, node));
  const atRisk = homes.filter((node) => (fitsOn(spec, node) ? mayMove : !hasHome));
  const found = (await dataOf(disks, atRisk, { mounts: held, measures: false })).map(async ({ node, text }) =>
    fitsOn(spec, node)
      ? finding(
          // Nobody expects a restart to move a service.
          plan.isInPlace ? "problem" : "warning",
          "data.may-move",
          name,
          `${name} may start on another node, without ${text}`,
          `To keep the service on that node, add the constraint node.hostname==${node.hostname}${plan.isInPlace ? " first." : ""}`,
        )
      : await sentAway(disks, subject, { home: node, text, mounts: held }),
  );
  const excluded = nodes.filter((node) => !fitting.includes(node) && !homes.includes(node));
  const lacked = (isIdle && isPlacedAnew ? held : []).map((mount) =>
    onlyOnExcluded(guarded, subject, { mount, fitting, excluded, isNew: holder === undefined }),
  );
  return (await Promise.all([...found, ...lacked])).flat();
}

/** A service without tasks has data in a volume on none of its own nodes, but on another, as after its stack was removed. */
async function onlyOnExcluded(
  { plan, disks }: Guarded,
  subject: Subject,
  { mount, fitting, excluded, isNew }: Search,
): Promise<readonly Finding[]> {
  const { name } = subject;
  const stack = mount.labels[stackLabel];
  // The comparison of volumes looks for the external ones.
  if (stack === undefined || excluded.length === 0) return [];
  const mounts = [mount];
  const hasFiles = async (node: SwarmNode): Promise<boolean> =>
    disks.isSilent(node) || (await locate(disks, [node], mounts)).copies.length > 0;
  // A service that only reads the volume leaves an empty one wherever it runs.
  const own = await askEach(await nodesListing(disks, fitting, mounts), hasFiles);
  if (own.some(({ answer }) => answer)) return [];
  const live = [...plan.live.services.values(), ...plan.live.otherServices].map((one) => one.spec);
  const writers = [...live, ...plan.desired.services].filter(
    (other) => nameOf(other) !== name && mountsOf(other).some((one) => keepsData(one) && one.place === mount.place),
  );
  // Members of a replica set often use one name, each for the data on its own node.
  const members = writers.filter((other) => !fitting.some((node) => fitsOn(other, node)));
  const unclaimed = excluded.filter((node) => !members.some((other) => fitsOn(other, node)));
  const found = (await nodesListing(disks, unclaimed, mounts)).map(async (node) => {
    const [data] = await dataOf(disks, [node], { mounts, measures: false });
    // Files that others only read count as nobody's data, but this service may have written them.
    if (!data && !(await hasFiles(node))) return [];
    const volumes = (await disks.volumes(node))?.filter((one) => isSourceOf(mount, one.name)) ?? [];
    const isOwn =
      data?.users.every((user) => user.name === name) &&
      volumes.every(({ labels }) => labels[stackLabel] === stack) &&
      !writers.some((other) => fitsOn(other, node));
    if (isNew && data && isOwn) return await sentAway(disks, subject, { home: node, text: data.text, mounts });
    const message = `${name} starts without ${mount.title} on ${machineNameOf(node)}, a node that it cannot run on`;
    const fix = `Nothing is deleted there. If that is its data, make node.hostname==${node.hostname} its constraint.`;
    return warning("data.moved-away", name, message, fix);
  });
  return (await Promise.all(found)).flat();
}

/** A service must leave the node with its data. That passes if each node that it may go to has a copy with the same last write. */
async function sentAway(
  disks: Disks,
  { name, spec, mayRunOn }: Subject,
  { home, text, mounts }: { readonly home: SwarmNode; readonly text: string; readonly mounts: readonly SpecMount[] },
): Promise<Finding> {
  const { copies } = await locate(disks, [home, ...mayRunOn], mounts);
  const { own = [], others = [] } = Object.groupBy(copies, ({ node }) => (node === home ? "own" : "others"));
  const cause = hasPlatform(home, platformsIn(spec)) ? "constraints" : "platforms of the image";
  const message = `the ${cause} of ${name} move it away from ${own.length > 0 && others.length > 0 ? `${describeCopies(own)}, to ${describeCopies(others)}` : text}`;
  const isCopied = (original: Copy): boolean =>
    mayRunOn.every((node) => others.some((one) => one.node === node && isCurrentCopy(one, original)));
  if (own.length > 0 && others.length > 0 && own.every(isCopied))
    return warning("data.moved-away", name, message, `Nothing is deleted on ${machineNameOf(home)}.`);
  const move = mounts.every(({ kind }) => kind === "volume")
    ? "Move the data first: belt volume move VOLUME NODE."
    : "Stop the service, and copy its data with owners and times, as rsync -a does.";
  const fix =
    others.length > 0
      ? `Compare the copies: the service would start without what only ${machineNameOf(home)} has. Nothing is deleted there.`
      : `${move} If the service never needs that data, give the service the label ${dataLabel}=disposable.`;
  return problem("data.moved-away", name, message, fix);
}

/** The data stays on its node and the edit may be meant, so this is refused only for a service that asks for it by its label. */
async function unmounted(guarded: Guarded, subject: Subject): Promise<readonly Finding[]> {
  const { name, spec, mounts, mountsBefore, changed } = subject;
  if (!replacesTasks(changed) || guardLabelOf(spec, dataLabel) === "disposable") return [];
  const isKept = guardLabelOf(spec, dataLabel) === "keep";
  const found = mountsBefore.filter(keepsData).map(async (old) => {
    const same = mounts.filter(({ kind, place }) => kind !== "anonymous" && place === old.place);
    const next = mounts.find(({ target }) => target === old.target);
    if (same.some((one) => one === next) || (next?.kind === "anonymous" && old.kind === "anonymous" && next.mayBeLost))
      return [];
    // Other settings under the same name change nothing, which the comparison of volumes reports.
    if (old.kind === "volume" && next?.source === old.source) return [];
    const homes = await homesOf(guarded, name, [old]);
    const data = await dataOf(guarded.disks, homes, { service: name, mounts: [old], measures: true });
    if (data.length === 0) return [];
    const what = data.map(({ text }) => text).join(", ");
    const instead = next
      ? `will mount ${next.title} at ${old.target}`
      : `will no longer mount anything at ${old.target}`;
    const [text, fix] =
      old.kind === "anonymous"
        ? [`${name} loses ${what} when its task is replaced`, "To keep such data, copy it into a named volume."]
        : same[0]
          ? [
              `${name} will mount ${what} at ${same[0].target} instead of ${old.target}`,
              "Check that the application uses the new path.",
            ]
          : [
              `${name} ${instead}, and leaves ${what} behind`,
              `The data is not deleted; to use it, mount ${old.source} again${old.kind === "volume" ? `: give a volume "name: ${old.source}" in the Compose file` : ""}.`,
            ];
    return [finding(isKept ? "problem" : "warning", "data.unmounted", name, text, fix)];
  });
  return (await Promise.all(found)).flat();
}

/** Whoever adds a volume to keep a service's files expects those that it has already to come along. */
async function covered(
  { disks }: Guarded,
  { name, mounts, mountsBefore, runsOn }: Subject,
): Promise<readonly Finding[]> {
  const isMounted = (path: string): boolean => mountsBefore.some(({ target }) => isBelow(target, path));
  const added = mounts.filter((one) => keepsData(one) && !mountsBefore.some(({ target }) => target === one.target));
  const answers = await askEach(added.length > 0 ? runsOn.slice(0, 8) : [], (node) => disks.added(node, name));
  return answers.flatMap(({ node, answer }) =>
    added.flatMap(({ target, title }) => {
      if (!answer?.paths.some((path) => isBelow(path, target) && !isBelow(target, path) && !isMounted(path))) return [];
      const machine = machineNameOf(node);
      const copy = onMachines(
        [machine],
        "docker",
        "cp",
        "-a",
        `${answer.container}:${target}`,
        `/var/tmp/${answer.container}`,
      );
      const found = `${name} has written files to ${target} in its container on ${machine}, and the ${title} will not have them`;
      return warning("data.covered", name, found, `To save them before the swarm removes that container: ${copy}`);
    }),
  );
}

async function ofRemoved(guarded: Guarded, name: string): Promise<readonly Finding[]> {
  const { plan, subjects, disks } = guarded;
  const taken = subjects.flatMap(({ mounts }) => mounts.filter(({ kind }) => kind !== "anonymous"));
  const mounts = mountsOf(plan.live.services.get(name)?.asDeployed ?? {}).filter(
    (mount) => keepsData(mount) && mount.kind !== "anonymous" && !taken.some(({ place }) => place === mount.place),
  );
  const data = await dataOf(disks, await homesOf(guarded, name, mounts), { mounts, measures: true });
  if (data.length === 0) return [];
  const found = `${name} is removed, and leaves ${data.map(({ text }) => text).join(", ")} behind`;
  return [warning("data.service-removed", name, found, "The data is not deleted, and another service can mount it.")];
}

/** A stack's name is part of the names of its volumes, so a renamed stack starts with empty ones. */
async function ofOtherStack({ plan, disks }: Guarded, subject: Subject): Promise<readonly Finding[]> {
  const { name: stack, services, otherServices } = plan.live;
  if (services.size > 0) return [];
  const own = subject.mounts.filter(
    (one) => keepsData(one) && one.place.startsWith(`volume ${stack}_`) && one.labels[stackLabel] === stack,
  );
  const found = own.map(async (mount) => {
    const answers = await askEach(subject.mayRunOn, (node) => disks.volumes(node));
    const listed = answers.flatMap(({ node, answer = [] }) => answer.map((volume) => ({ node, volume })));
    if (listed.some(({ volume }) => isSourceOf(mount, volume.name))) return [];
    const twins = listed.filter(({ volume: { name, labels } }) => {
      const other = labels[stackLabel];
      const namesakes = otherServices.filter(({ spec }) => labelOf(spec, stackLabel) === other);
      // A stack that still runs must have this service too: many have a volume called `data`.
      const isAlike =
        namesakes.length === 0 ||
        namesakes.some(
          (one) =>
            one.name === subject.name.replace(stack, `${other}`) &&
            mountsOf(one.spec).some(({ target }) => target === mount.target),
        );
      return other !== undefined && name === mount.source.replace(stack, other) && isAlike;
    });
    const mounts = twins.map(({ volume }) => ({ ...mount, source: volume.name, title: `volume ${volume.name}` }));
    const data = await dataOf(disks, [...new Set(twins.map(({ node }) => node))], { mounts, measures: true });
    if (data.length === 0) return [];
    const message = `${subject.name} starts with the empty ${mount.title}, while another stack has ${data.map(({ text }) => text).join(", ")}`;
    const fix = `If you renamed that stack, remove the old stack, and give the volume "name: ${mounts[0]?.source}" in the Compose file.`;
    return warning("data.of-other-stack", subject.name, message, fix);
  });
  return (await Promise.all(found)).flat();
}
