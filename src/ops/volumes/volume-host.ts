import { z } from "zod";
import { type LiveCluster, reach } from "../../core/context.ts";
import { type Holding, holdingsOf, locationOf, movedLabel, movedPath } from "../../core/data/holdings.ts";
import { inspectFiles } from "../../core/data/local-volumes.ts";
import { describeCopy } from "../../core/data/twins.ts";
import { installTools } from "../../core/hosts/packages/install-tools.ts";
import { field, mustRunScript } from "../../core/hosts/steps/script.ts";
import { usualRoot } from "../../core/hosts/swarm-state.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import type { Session } from "../../core/sessions.ts";
import type { EngineContainer, EngineVolume, SwarmNode } from "../../swarm/engine.ts";
import { present } from "../../swarm/tasks/previous-spec.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { inspecting } from "../../util/read-only.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { runJob } from "./job.ts";

type Labels = EngineVolume["labels"];

/** The labels of the copies that belt makes of a volume. The value of each is that volume's name. */
export const copyLabels = {
  /** Still being written. */
  incoming: "belt.incoming",
  /** What a move has left behind: all of it arrived on the other node. */
  moved: "belt.moved-copy",
  /** What a restore has replaced, or a move that went back: it may be nowhere else. */
  replaced: "belt.replaced-copy",
} as const;

/** The label of a volume that a move has made. Its value is the name of the old copy that it was made from. */
export const originLabel = "belt.copied-from";

/** `volume` is the users' own; `marker` has the name of a volume that was moved away, and cannot be mounted. */
export type VolumeRole = "volume" | "marker" | keyof typeof copyLabels;

/** What a volume is to belt. */
export function roleOf({ labels }: Pick<EngineVolume, "labels">): VolumeRole {
  if (movedLabel in labels) return "marker";
  return (["incoming", "moved", "replaced"] as const).find((role) => copyLabels[role] in labels) ?? "volume";
}

/** The name under which a volume arrives on a node. */
export function incomingName(name: string): string {
  return `${name}.incoming`;
}

/** The name under which a volume is set aside: `db.old-20270102T030405Z`. */
export function oldName(name: string, atMs: number): string {
  return `${name}.old-${new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, "")}`;
}

/** The id of the service that a container is a task of. */
export function serviceIdOf({ labels }: EngineContainer): string | undefined {
  return labels["com.docker.swarm.service.id"];
}

/** What files take on a disk, or what is free there. */
export interface Room {
  readonly bytes: number;
  readonly files: number;
}

/** What a copy must leave free, so that the engine and the service can still write, in bytes. */
const spareBytes = 64 * 2 ** 20;

/** Why files do not fit, if they do not. */
export function lackOfRoom(place: string, needed: Room, free: Room, spare = spareBytes): string | undefined {
  const [has, needs] = [bytesText(free.bytes), bytesText(needed.bytes)];
  const amount = spare > 0 ? `${needs}, with ${bytesText(spare)} to spare` : has === needs ? "a little more" : needs;
  if (needed.bytes + spare > free.bytes) return `${place} has ${has} free, and needs ${amount}`;
  return needed.files > free.files ? `${place} has ${free.files} free inodes, and needs ${needed.files}` : undefined;
}

/** The volumes of one machine. Each change can be repeated after an interruption, and none but {@link remove} deletes a file. */
export class VolumeHost {
  readonly name: string;
  readonly node: SwarmNode | undefined;
  readonly session: Session;
  readonly #context: LiveCluster;
  /** As they were last read, like the containers. */
  volumes: readonly EngineVolume[] = [];
  containers: readonly EngineContainer[] = [];

  private constructor(context: LiveCluster, { name, node }: PresentView, session: Session) {
    [this.#context, this.name, this.node, this.session] = [context, name, node, session];
  }

  /** Connects to a machine, and reads what it has. */
  static async open(
    context: LiveCluster,
    view: PresentView,
    signal: AbortSignal,
    deadlineMs?: number,
  ): Promise<VolumeHost> {
    if (view.machine.state.kind === "stopped")
      throw new BeltError("guard.data", `${view.name} is stopped`, { hint: `Start it: belt start ${view.name}` });
    return await new VolumeHost(context, view, await reach(context, view.machine, signal, deadlineMs)).read(signal);
  }

  async read(signal: AbortSignal): Promise<this> {
    const { storage } = this.session.engine;
    [this.volumes, this.containers] = await Promise.all([storage.volumes(signal), storage.containers(signal)]);
    return this;
  }

  /** The volume of a name, unless that is only a marker. */
  get(name: string): EngineVolume | undefined {
    return this.volumes.find((one) => one.name === name && roleOf(one) !== "marker");
  }

  /** The folder of a volume that must exist. */
  pathOf(name: string): string {
    const volume = this.get(name);
    const path = volume && locationOf(volume).path;
    if (path) return path;
    throw new BeltError("volume.failed", `the volume ${name} has vanished from ${this.name}`, {
      hint: "See which copies exist: belt volume ls",
    });
  }

  /** The containers that mount one of these volumes, also stopped ones. */
  usersOf(names: readonly string[]): readonly EngineContainer[] {
    return this.containers.filter(({ mounts }) => mounts.some(({ source }) => names.includes(source)));
  }

  /** What those of these volumes that exist take together. */
  async measure(names: readonly string[], signal: AbortSignal): Promise<Room> {
    const paths = names.flatMap((name) => (this.get(name) ? quoteArgument(`${this.pathOf(name)}/`) : []));
    if (paths.length === 0) return { bytes: 0, files: 0 };
    // Files may vanish meanwhile. A file with several names counts once.
    const text = `find ${paths.join(" ")} -ignore_readdir_race -mindepth 1 -printf '%k %n %y\\n' 2>/dev/null |
  awk '{ kiB += $3 == "d" || $2 == 0 ? $1 : $1 / $2 } END { printf "belt.kiB=%.0f\\nbelt.files=%.0f\\n", kiB, NR }'`;
    const { fields } = await inspecting(() =>
      runJob(this.#context, this.session.connection, { title: "measure volumes", text }, signal),
    );
    return { bytes: Number(field(fields, "kiB")) * 1024, files: Number(field(fields, "files")) };
  }

  /** A volume with its size and times, as far as they can be read within seconds. */
  async inspect(name: string, signal: AbortSignal): Promise<Holding | undefined> {
    const own = holdingsOf({ ...this, services: [], mayHaveRun: () => false }).filter((one) => one.name === name);
    return this.get(name) && (await inspectFiles(this.session.connection, own, true, signal))[0];
  }

  /** A volume with its node, size and last write, as text. */
  async describe(name: string, signal: AbortSignal): Promise<string> {
    const holding = await this.inspect(name, signal);
    return holding ? describeCopy(holding, this.name) : `${name} on ${this.name} (no files)`;
  }

  /** What is free where volumes are. */
  async free(signal: AbortSignal): Promise<Room> {
    const { rootFolder = usualRoot } = await this.session.engine.info(signal);
    const text = `free=$(stat -f -c '%a %S %d %c' "$1/volumes/") && say free "$free"`;
    const fields = await mustRunScript(
      this.session.connection,
      { title: "read the free space", readOnly: true, text, args: [rootFolder] },
      signal,
    );
    const [blocks = 0, size = 0, inodes = 0, allInodes = 0] = field(fields, "free").split(" ").map(Number);
    return { bytes: blocks * size, files: allInodes === 0 ? Number.POSITIVE_INFINITY : inodes };
  }

  /** Why a volume's folder cannot be renamed, if it cannot. */
  async whyFixed(name: string, signal: AbortSignal): Promise<string | undefined> {
    const volume = this.get(name);
    if (!volume) return undefined;
    const [title, { type, device }] = [`the volume ${name} on ${this.name}`, volume.options];
    if (volume.driver !== "local") return `${title} belongs to the plug-in ${volume.driver}`;
    if (device) return `${title} is a mount of ${device}${type && type !== "none" ? ` (${type})` : ""}`;
    if (Object.keys(volume.options).length > 0) return `${title} has driver options`;
    const plain = this.usersOf([name]).find((one) => serviceIdOf(one) === undefined);
    if (plain) return `${title} is mounted by the container ${plain.name}, which is no task of the swarm`;
    const text = `if [ -L "$1" ] || [ -L "\${1%/*}" ] || grep -qF -e " \${1%/*}/" -e " \${1%/*} " /proc/self/mounts; then say mounted yes; fi`;
    const fields = await mustRunScript(
      this.session.connection,
      { title: "look for mounts", readOnly: true, text, args: [volume.path] },
      signal,
    );
    return field(fields, "mounted") ? `${title} is a link, or has another file system mounted in it` : undefined;
  }

  /** Whether a program has yet to be installed. @throws BeltError `usage.invalid` if belt may not do that. */
  async lacks(program: string, signal: AbortSignal): Promise<boolean> {
    const text = `for one in ${program} apt-get; do say $one "$(command -v $one)"; done`;
    const fields = await mustRunScript(
      this.session.connection,
      { title: `look for ${program}`, readOnly: true, text },
      signal,
    );
    if (field(fields, program)) return false;
    const hasApt = field(fields, "apt-get") !== "";
    if (hasApt && this.#context.spec.engine.install !== "never") return true;
    throw new BeltError(
      "usage.invalid",
      `${this.name} lacks ${program}, and ${hasApt ? "engine.install is never" : "has no apt"}`,
      {
        reason: "missing-program",
        hint: `Install ${program} there${hasApt ? ", or list it in host.packages and run: belt up" : "."}`,
      },
    );
  }

  /** Installs a program from the distribution's package of the same name, unless it is there. */
  async install(program: string, signal: AbortSignal): Promise<void> {
    if (await this.lacks(program, signal))
      await installTools(this.#context, this.session, { title: `install ${program}`, packages: [program] }, signal);
  }

  /** Makes the volume in which one of this name arrives, or finds it with what has arrived so far. Resolves with its folder. */
  async receive(name: string, labels: Labels, signal: AbortSignal): Promise<string> {
    const found = this.get(incomingName(name));
    if (found && roleOf(found) !== "incoming")
      throw new BeltError("guard.data", `${this.name} has a volume ${found.name} that belt did not make`, {
        hint: "belt needs that name for the copy. Remove that volume, or choose another node.",
      });
    await this.#create(
      { Name: incomingName(name), Labels: { ...labels, [originLabel]: undefined, [copyLabels.incoming]: name } },
      signal,
    );
    return this.pathOf(incomingName(name));
  }

  /**
   * Gives a volume another name, which must not have files. Does nothing if there is no such volume.
   *
   * @param labels the labels to set, or to drop.
   */
  async rename(
    from: string,
    to: string,
    labels: Readonly<Record<string, string | undefined>>,
    signal: AbortSignal,
  ): Promise<void> {
    const volume = (await this.read(signal)).get(from);
    if (!volume) return;
    await this.#removeStoppedTasks([from, to], signal);
    if (!this.get(to)) await this.remove(to, signal); // a marker
    await this.#create({ Name: to, Labels: present({ ...volume.labels, ...labels }) }, signal);
    // One rename(2), which fails if both have files. After it, the former folder is missing, or empty if the engine has made it again.
    const text = `set -e
if [ -d "$1" ]; then
  first=$(find "$1" -mindepth 1 -print -quit)
  if [ -n "$first" ] || [ -z "$(find "$2" -mindepth 1 -print -quit)" ]; then mv -T "$1" "$2"; fi
fi
sync "\${1%/*}" "\${2%/*}"`;
    const script = { title: `rename the volume ${from} to ${to}`, text, args: [volume.path, this.pathOf(to)] };
    await mustRunScript(this.session.connection, script, signal);
    await this.#delete(from, signal);
  }

  /** Makes a task that asks for a volume here fail, where Docker would give it an empty one. Its error has the missing path. */
  async markMoved(name: string, node: string, signal: AbortSignal): Promise<void> {
    const DriverOpts = { type: "none", o: "bind", device: movedPath + node };
    await this.#create({ Name: name, Labels: { [movedLabel]: node }, DriverOpts }, signal);
  }

  /** Deletes a volume with its files, if there is one. The engine refuses while a container runs with it. */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    if (!this.volumes.some((one) => one.name === name)) return;
    await this.#removeStoppedTasks([name], signal);
    await this.#delete(name, signal);
  }

  /** The swarm keeps the containers of ended tasks, and they keep their volumes from being removed. */
  async #removeStoppedTasks(names: readonly string[], signal: AbortSignal): Promise<void> {
    for (const container of this.usersOf(names)) {
      if (container.isRunning || serviceIdOf(container) === undefined)
        throw new BeltError("guard.data", `the container ${container.name} on ${this.name} still mounts ${names[0]}`, {
          hint: "Stop its service or remove that container, then run the same command again.",
        });
      await this.#patiently(`/containers/${encodeURIComponent(container.name)}`, signal);
    }
  }

  async #create(body: object, signal: AbortSignal): Promise<void> {
    await this.session.calls.create("/volumes/create", body, z.unknown(), signal);
    await this.read(signal);
  }

  async #delete(name: string, signal: AbortSignal): Promise<void> {
    await this.#patiently(`/volumes/${encodeURIComponent(name)}`, signal);
    await this.read(signal);
  }

  /** Deletes an object of the engine. The swarm may be removing a task's container at this moment. */
  async #patiently(path: string, signal: AbortSignal): Promise<void> {
    for (let attempt = 1; ; attempt += 1)
      try {
        return await this.session.calls.delete(path, signal);
      } catch (error) {
        if (isBeltError(error, "engine.missing")) return;
        if (attempt === 50 || !(isBeltError(error) && /in progress|in use/.test(error.message))) throw error;
        await this.#context.deps.clock.sleep(100, signal);
      }
  }
}

/** The first few of these machines' volumes of one name, each with its size and last write. */
export async function describeAll(hosts: readonly VolumeHost[], name: string, signal: AbortSignal): Promise<string> {
  return (await Promise.all(hosts.slice(0, 8).map((host) => host.describe(name, signal)))).join(", ");
}
