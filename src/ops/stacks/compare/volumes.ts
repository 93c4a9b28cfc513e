import { isDeepStrictEqual } from "node:util";
import { movedLabel } from "../../../core/data/holdings.ts";
import { isSourceOf, type SpecMount } from "../../../core/data/mounts.ts";
import { usualRoot } from "../../../core/hosts/swarm-state.ts";
import type { EngineVolume, SwarmNode } from "../../../swarm/engine.ts";
import { hostNameOf } from "../../../swarm/machine-name.ts";
import { modeOf, stackLabel } from "../../../swarm/stacks/spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { belt, type Command, type Finding, finding } from "../../../util/finding.ts";
import { optionText, replacesTasks } from "../differences.ts";
import { askEach, type Disks } from "./disks.ts";
import { nextName, nodeNames, unequalSettings } from "./finding.ts";
import type { Subject } from "./subject.ts";

/** Compares what services mount with the nodes. An engine takes any volume of the right name, and makes an empty one if it has none. */
export async function compareVolumes(
  subjects: readonly Subject[],
  nodes: readonly SwarmNode[],
  disks: Disks,
): Promise<readonly Finding[]> {
  const found = await Promise.all(
    subjects.flatMap((subject) => [
      ...subject.mounts
        .filter(({ kind }) => kind === "volume")
        .map((mount) => compareVolume(subject, mount, nodes, disks)),
      missingPaths(subject, subjects, disks),
    ]),
  );
  return found.flat();
}

/** Whether a volume has settings that an earlier deploy may have asked for in vain. */
export function hasSettings({ kind, driver, options }: SpecMount): boolean {
  return kind === "volume" && (driver !== "local" || Object.keys(options).length > 0);
}

/** The nodes where a mount can be other than the files say. A plain one that tasks run with cannot. */
function nodesToAsk(subject: Subject, mount: SpecMount): readonly SwarmNode[] {
  const { isPlacedAnew, changed, mayRunOn, runsOn } = subject;
  if (isNew(subject, mount) || isPlacedAnew) return mayRunOn;
  const canDiffer = hasSettings(mount) || isExternal(mount) || (mount.kind === "bind" && mount.isLocal);
  if (canDiffer && replacesTasks(changed)) return mayRunOn;
  return hasSettings(mount) ? runsOn : [];
}

function isNew({ mountsBefore }: Subject, mount: SpecMount): boolean {
  return !mountsBefore.some((one) => isDeepStrictEqual(one, mount));
}

/** Docker's client labels every volume that the stack may create. */
function isExternal({ kind, labels }: SpecMount): boolean {
  return kind === "volume" && !(stackLabel in labels);
}

async function compareVolume(
  subject: Subject,
  mount: SpecMount,
  all: readonly SwarmNode[],
  disks: Disks,
): Promise<readonly Finding[]> {
  const answers = await askEach(nodesToAsk(subject, mount), (node) => disks.volumes(node));
  const copies = answers.flatMap(({ node, answer = [] }) =>
    answer.filter(({ name }) => isSourceOf(mount, name)).map((volume) => ({ node, volume })),
  );
  const markers = copies.filter(({ volume }) => movedLabel in volume.labels);
  const [to] = markers.map(({ volume }) => volume.labels[movedLabel]);
  if (to !== undefined) {
    const hostname = hostNameOf(to, all);
    const former = markers.map(({ node }) => node);
    const message = `${subject.name} cannot start on ${nodeNames(former)}: the volume ${mount.source} was moved to ${to}`;
    const fix = `Give the service the constraint node.hostname==${hostname}`;
    const severity = cannotAvoid(subject, former) ? "problem" : "warning";
    return [finding(severity, "data.volume-moved", subject.name, message, fix)];
  }
  if (isExternal(mount)) {
    const lacking = answers.filter(({ node, answer }) => answer && !copies.some((one) => one.node === node));
    const isNowhereInReach = lacking.length > 0 && lacking.length === subject.mayRunOn.length;
    const elsewhere = await askEach(isNowhereInReach && !mount.mayBeLost ? all : [], (node) => disks.volumes(node));
    return missingVolume(
      subject,
      mount,
      lacking.map(({ node }) => node),
      elsewhere.flatMap(({ node, answer }) => (answer?.some(({ name }) => name === mount.source) ? node : [])),
    );
  }
  const hadSettings = subject.mountsBefore.some((one) => one.source === mount.source && hasSettings(one));
  const next = nextName(mount.source, (name) => answers.some(({ answer }) => answer?.some((one) => one.name === name)));
  const unequal = Map.groupBy(copies, ({ volume }) =>
    [...settingsOf(volume, mount), ...labelsOf(volume, mount)].join("; "),
  );
  unequal.delete("");
  return [...unequal].map(([text, some]) => {
    // Files that never said what a volume is get what somebody has prepared under its name.
    const isFalse =
      (hasSettings(mount) || hadSettings) && some.some(({ volume }) => settingsOf(volume, mount).length > 0);
    const wasDeployed =
      !isNew(subject, mount) && (!subject.isPlacedAnew || some.every(({ node }) => subject.runsOn.includes(node)));
    const nodes = nodeNames([...new Set(some.map(({ node }) => node))]);
    const message = `the volume ${mount.source} on ${nodes} differs from the Compose files, and Docker cannot change a volume: ${text}`;
    const fix = `To get a new volume, give it "name: ${next}" in the Compose file; the old volume keeps its data. To use the existing volume, write its current settings in the Compose file.`;
    const severity = isFalse && !wasDeployed ? "problem" : "warning";
    return finding(severity, "stack.volume-differs", mount.source, message, fix);
  });
}

function settingsOf(volume: EngineVolume, mount: SpecMount): readonly string[] {
  // A plug-in need not tell the options, and a template has another value in each task.
  const isTold = volume.driver === "local" || Object.keys(volume.options).length > 0;
  const keys = Object.keys(isTold ? { ...volume.options, ...mount.options } : {}).filter(
    (key) => !mount.options[key]?.includes("{{"),
  );
  const of = ({ driver, options }: EngineVolume | SpecMount) => ({
    driver: driver.replace(/:latest$/, ""),
    ...Object.fromEntries(keys.map((key) => [`driver_opts.${key}`, options[key]?.split(",").sort().join()])),
  });
  return unequalSettings(of(volume), of(mount), optionText);
}

function labelsOf(volume: EngineVolume, mount: SpecMount): readonly string[] {
  const keys = Object.keys(mount.labels).filter((key) => key !== stackLabel && !mount.labels[key]?.includes("{{"));
  const of = ({ labels }: EngineVolume | SpecMount) =>
    Object.fromEntries(keys.map((key) => [`labels.${key}`, labels[key]]));
  return unequalSettings(of(volume), of(mount), optionText);
}

/** Whether some task must start on one of these nodes. */
function cannotAvoid({ spec, mayRunOn }: Subject, nodes: readonly SwarmNode[]): boolean {
  return modeOf(spec).startsWith("Global") ? nodes.some(isOpen) : nodes.length === mayRunOn.length;
}

/** @param homes the nodes that have the volume, if the service can run on none of them. Only then is data left behind. */
function missingVolume(
  subject: Subject,
  { source }: SpecMount,
  lacking: readonly SwarmNode[],
  homes: readonly SwarmNode[],
): readonly Finding[] {
  if (lacking.length === 0 || source.includes("{{")) return [];
  const isCertain = cannotAvoid(subject, lacking);
  const message = `the external volume ${source} is missing on ${nodeNames(lacking)}, where ${subject.name} ${isCertain ? "would" : "may"} start with an empty volume${homes.length > 0 ? `; it exists on ${nodeNames(homes)}` : ""}`;
  const fix = `Constrain the service to nodes that have the volume, or create it: ${onNodes(lacking, "docker", "volume", "create", source)}`;
  return [finding(homes.length > 0 ? "problem" : "warning", "stack.volume-missing", source, message, fix)];
}

/** Unlike `docker run`, a service does not create the source of a bind mount: its task is rejected after the old one has stopped. */
async function missingPaths(subject: Subject, all: readonly Subject[], disks: Disks): Promise<readonly Finding[]> {
  const asked = subject.mounts.filter(({ hostPath }) => hostPath && !hostPath.includes("{{"));
  if (subject.before && subject.changed.length === 0) return [];
  const nodes = [...new Set(asked.flatMap((mount) => nodesToAsk(subject, mount)))];
  const paths = [...new Set(asked.flatMap(({ hostPath }) => hostPath ?? []))];
  const answers = await askEach(nodes, (node) => disks.missing(node, paths));
  return paths.flatMap((path) => {
    const lacking = answers.filter(({ answer }) => answer?.includes(path)).map(({ node }) => node);
    if (lacking.length === 0) return [];
    // Another service of the stack may create it while this one is retried.
    const makers = all.flatMap((other) => (other === subject ? [] : other.mounts.filter((one) => !one.isReadOnly)));
    const mayAppear = makers.some(({ hostPath = usualRoot }) => path.startsWith(`${hostPath}/`.replace("//", "/")));
    const message = `${subject.name} mounts ${path}, which is missing on ${nodeNames(lacking)}`;
    const fix = `Correct the path or the constraints. Even a relative source is a path on the node, and belt does not send local files: put them under "configs", or copy them with: belt scp FILE NAME:/srv/. To create an empty folder there: ${onNodes(lacking, "mkdir", "-p", path)}`;
    const severity = cannotAvoid(subject, lacking) && !mayAppear ? "problem" : "warning";
    return finding(severity, "placement.path-missing", subject.name, message, fix);
  });
}

function onNodes(nodes: readonly SwarmNode[], ...argv: readonly string[]): Command {
  return belt("ssh --sudo", nodeNames(nodes), "--", ...argv);
}
