import type { SwarmNode, TaskRecord } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { belt, type Command, type Finding, warning } from "../../util/finding.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { type Holding, titleOf } from "./holdings.ts";
import { movedIn, type Placements } from "./homes.ts";
import { maxQueriesAtOnce } from "./local-volumes.ts";

/** Volumes of one name on several nodes. Docker makes an empty one wherever a task finds none, so only their history tells them apart. */

/** A volume or a folder with data, and its node. */
export interface Copy extends Holding {
  readonly node: SwarmNode;
}

/** Such as `volume shop_db on node1 (68 MiB, last written 2027-01-02T03:04:05Z)`. */
export function describeCopy(holding: Holding, node: string): string {
  const { isEmpty, bytes, writtenMs } = holding;
  const size = bytes === undefined ? "size unknown" : bytesText(bytes);
  const written = writtenMs ? `last written ${new Date(writtenMs).toISOString().slice(0, 19)}Z` : "last write unknown";
  return `${titleOf(holding)} on ${node} (${isEmpty ? "empty" : `${size}, ${written}`})`;
}

export function describeCopies(copies: readonly Copy[]): string {
  return copies.map((copy) => describeCopy(copy, machineNameOf(copy.node))).join(", ");
}

/** Whether a service may start on `copy` in place of its `own` data. A twin that began empty may well be newer, so only the same last write counts. */
export function isCurrentCopy(copy: Holding, own: Holding): boolean {
  return copy.name === own.name && own.writtenMs !== undefined && copy.writtenMs === own.writtenMs;
}

/** The nodes to search for a service's data. In a large swarm, only those where it is remembered to have run. Pure. */
export function nodesToSearch(fitting: readonly SwarmNode[], tasks: readonly TaskRecord[]): readonly SwarmNode[] {
  return fitting.length > maxQueriesAtOnce ? fitting.filter((node) => hasRunOn(node, tasks)) : fitting;
}

function hasRunOn({ id }: SwarmNode, tasks: readonly TaskRecord[]): boolean {
  return tasks.some(({ nodeId }) => nodeId === id);
}

/** Whether a copy on another node may be a service's own. Many programs use a folder of the same path, or a volume for each node. Pure. */
export function mayBeOwn({ kind, node, users }: Copy, tasks: readonly TaskRecord[]): boolean {
  return hasRunOn(node, tasks) || (kind === "volume" && !users.some(({ isRunning }) => isRunning));
}

/** The command that takes a service back to its data. */
export function wayBack(service: string, home: SwarmNode): Command {
  const name = machineNameOf(home);
  const when = isOpen(home) ? "To" : `Once ${name} takes tasks again, to`;
  return belt("service pin", service, name).explained(`${when} move it back and keep both copies: `);
}

/** What to say of a service with one task, which runs `on` a node, if others have its data too. The oldest copy is the original. Pure. */
export function twinFinding(service: string, on: SwarmNode, copies: readonly Copy[]): Finding | undefined {
  const [other] = copies
    .filter(({ node }) => node.id !== on.id)
    .sort((a, b) => (a.createdMs ?? 0) - (b.createdMs ?? 0));
  if (!other) return undefined;
  const [here, there, all] = [machineNameOf(on), machineNameOf(other.node), describeCopies(copies)];
  const own = copies.find(({ node, name }) => node.id === on.id && name === other.name);
  if (own?.createdMs && other.createdMs && own.createdMs < other.createdMs) {
    const message = `${service} runs on its oldest copy, and lacks what was written on ${there}: ${all}`;
    const fix = belt("service pin", service, here).explained("To keep it where it is, and keep both copies: ");
    return warning("services.split-data", service, message, fix);
  }
  const message = `${service} has moved to ${here} without its data, which is on ${there}: ${all}`;
  return warning("services.left-data", service, message, wayBack(service, other.node));
}

/** The services that Docker has started away from their data, as far as the swarm remembers. Pure. */
export function movedFindings(placements: Placements): readonly Finding[] {
  return movedIn(placements).map(({ service: { name, goal }, from, to }) => {
    const moved = `has moved to ${machineNameOf(to)} without its data, which is on ${machineNameOf(from)}`;
    // A pin would put all replicas on one volume.
    if (goal.replicas > 1) return warning("services.left-data", name, `a task of ${name} ${moved}`);
    return warning("services.left-data", name, `${name} ${moved}`, wayBack(name, from));
  });
}
