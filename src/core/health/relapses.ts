import type { SwarmService } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { outlivingMs, proofAfterCrash } from "../../swarm/tasks/crash-loop.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { slotOf } from "../../swarm/tasks/judge.ts";
import { isOwnerUpdating } from "../../swarm/tasks/moving.ts";
import { belt } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { Changes } from "./damage.ts";
import { ageIn } from "./own-crashes.ts";
import { type Picture, type Relapse, upIn } from "./picture.ts";

/** A replica that was running in the first picture. */
interface Replica {
  readonly original: TaskDetails;
  readonly ageMs: number;
  /** Whether the command has ended that task. */
  isRestarted?: boolean;
  /** The successor that was last seen running, with the number of changes that its machine had then. */
  successor?: { readonly task: TaskDetails; readonly changeCount: number } | undefined;
  /** The version of its service in the previous picture. */
  version?: SwarmService["version"];
  /** Absent once a task has outlived the crashes. */
  crashes?: Pick<Relapse, "lifeMs" | "proofMs">;
  hasRelapsed?: boolean;
}

/** What all replicas of one picture share. */
interface Look {
  readonly picture: Picture;
  readonly isUp: (task: TaskDetails) => boolean;
}

/**
 * Follows the replicas that a command restarts. One that had run for long, and since then crashes some time after each start, passes
 * every short wait, and on a machine that was not changed it looks like a fault of its own. Yet it would still run without the command.
 */
export class Relapses {
  readonly #changes: Changes;
  /** By service id. */
  #replicas: Map<string, readonly Replica[]> | undefined;
  /** By node id. */
  readonly #machines = new Map<string, string>();

  constructor(changes: Changes) {
    this.#changes = changes;
  }

  /** The replicas that have yet to outlive such a crash, by service id. It needs every picture that has the services. */
  in(picture: Picture): ReadonlyMap<string, readonly Relapse[]> {
    const look = { picture, isUp: upIn(picture) };
    for (const node of picture.observed.nodes ?? []) this.#machines.set(node.id, machineNameOf(node));
    this.#replicas ??= replicasIn(look);
    const found = new Map<string, readonly Relapse[]>();
    for (const { service } of picture.services.judged) {
      if (isOwnerUpdating(service) && !this.#hasChanged(service)) this.#replicas.delete(service.id);
      const slots = Map.groupBy(picture.services.tasks.get(service.id) ?? [], slotOf);
      const tasksOf = ({ original }: Replica): readonly TaskDetails[] => slots.get(slotOf(original)) ?? [];
      const followed = (this.#replicas.get(service.id) ?? []).filter((one) =>
        this.#follow(one, tasksOf(one), service, look),
      );
      this.#replicas.set(service.id, followed);
      const open = followed.flatMap((one) =>
        one.crashes && tasksOf(one).some(({ isEnding }) => !isEnding) ? { original: one.original, ...one.crashes } : [],
      );
      if (open.length > 0) found.set(service.id, open);
    }
    return found;
  }

  /** Whether a task belongs to a replica that has had such a crash. */
  explains(task: TaskDetails): boolean {
    const replicas = this.#replicas?.get(task.serviceId) ?? [];
    return replicas.some(({ original, hasRelapsed }) => hasRelapsed && slotOf(original) === slotOf(task));
  }

  /** Notes what has become of a replica. Returns false if its original task has ended without the command's doing. */
  #follow(replica: Replica, tasks: readonly TaskDetails[], service: SwarmService, look: Look): boolean {
    const { picture, isUp } = look;
    const listed = (task: TaskDetails): TaskDetails | undefined => tasks.find(({ id }) => id === task.id);
    const machineOf = ({ nodeId }: TaskDetails): string => this.#machines.get(nodeId) ?? "";
    const { original, successor } = replica;
    if (!replica.isRestarted) {
      const [now, machine] = [listed(original), machineOf(original)];
      if (now && isUp(now)) return true;
      replica.isRestarted =
        now?.state === "failed"
          ? this.#changes.hasDisturbed(machine)
          : this.#hasChanged(service) || this.#changes.has(machine);
      if (!replica.isRestarted) return false;
    }
    if (successor && successor.changeCount === this.#changes.count(machineOf(successor.task))) {
      const now = listed(successor.task);
      // With a short task history, a task that has failed is gone at once, as is one that an update has replaced.
      const hasCrashed = now
        ? now.state === "failed"
        : service.version === replica.version && service.update !== "running";
      if (hasCrashed) noteCrash(replica, ageIn(picture, successor.task) - (now ? ageIn(picture, now) : 0));
    }
    const task = tasks.findLast((one) => isUp(one) && one.id !== original.id);
    if (task && task.id !== successor?.task.id)
      replica.successor = { task, changeCount: this.#changes.count(machineOf(task)) };
    const { crashes } = replica;
    if (task && crashes && ageIn(picture, task) >= (crashes.proofMs || outlivingMs(crashes.lifeMs)))
      delete replica.crashes;
    replica.version = service.version;
    return true;
  }

  #hasChanged({ name }: SwarmService): boolean {
    return this.#changes.has(`service ${name}`);
  }
}

function noteCrash(replica: Replica, lifeMs: number): void {
  const { crashes, ageMs } = replica;
  const proofMs = proofAfterCrash(lifeMs, ageMs, crashes !== undefined);
  replica.crashes = {
    lifeMs: Math.max(crashes?.lifeMs ?? 0, lifeMs),
    proofMs: Math.max(crashes?.proofMs ?? 0, proofMs ?? 0),
  };
  replica.hasRelapsed ||= proofMs !== undefined;
  replica.successor = undefined;
}

/** What to say when a command ends before a service has outlived a crash. */
export function unprovenText(name: string, lifeMs: number): string {
  const crash = `a task of ${visibleLine(name)} that this command started has crashed after ${Math.round(lifeMs / 1000)} s`;
  return `${crash}, and it is too early to tell whether the next will last; to follow it: ${belt("ps", name)}`;
}

function replicasIn({ picture, isUp }: Look): Map<string, readonly Replica[]> {
  return new Map(
    picture.services.judged.map(({ service: { id, goal }, good }) => [
      id,
      goal.isJob ? [] : good.filter(isUp).map((original) => ({ original, ageMs: ageIn(picture, original) })),
    ]),
  );
}
