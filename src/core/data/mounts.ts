import { posix } from "node:path";
import { z } from "zod";
import { labels, text } from "../../swarm/api/values.ts";
import type { RawObject } from "../../swarm/engine.ts";
import { dataLabel, disposableLabel, isDisposable } from "../../swarm/tasks/moving.ts";
import { objectAt } from "../../swarm/tasks/previous-spec.ts";
import { usualRoot } from "../hosts/swarm-state.ts";
import { isData, locationOf, notOnDisk } from "./holdings.ts";

/** A volume or a bind mount, as a service's spec describes it. */
export interface SpecMount {
  readonly kind: "volume" | "anonymous" | "bind";
  /** The volume's name, or the path of a bind mount; empty for an anonymous volume. It may hold templates like `{{.Task.Slot}}`. */
  readonly source: string;
  readonly target: string;
  /** Such as `volume shop_data`. */
  readonly title: string;
  /** The same for two mounts that show the same files on a node, whatever their volumes are called. */
  readonly place: string;
  /** The path that must exist on the node: the source of a bind mount, or the device of a volume that binds one. */
  readonly hostPath: string | undefined;
  readonly driver: string;
  readonly options: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  readonly isReadOnly: boolean;
  /** Whether its files are the node's own: not the system's, not in memory, and not on a file server. */
  readonly isLocal: boolean;
  /** Whether the service's labels say that it can do without these files. */
  readonly mayBeLost: boolean;
}

/** The volumes and bind mounts of a service's spec. Pure. */
export function mountsOf(spec: RawObject): readonly SpecMount[] {
  const mounts = mountsSchema.parse(containerOf(spec)["Mounts"]) ?? [];
  return mounts.flatMap(({ Type, Source: source, Target: target, ReadOnly, VolumeOptions }): SpecMount | [] => {
    if (Type !== "volume" && Type !== "bind") return [];
    const kind = Type === "volume" && source === "" ? "anonymous" : Type;
    const driver = VolumeOptions?.DriverConfig?.Name || "local";
    const options = VolumeOptions?.DriverConfig?.Options ?? {};
    const { path, fileSystem } =
      kind === "bind"
        ? { path: posix.resolve("/", source), fileSystem: "" }
        : locationOf({ driver, options, path: "", isShared: false });
    const server = /(?:^|,)addr=([^,]*)/.exec(options["o"] ?? "")?.[1] ?? "";
    const isOnServer = notOnDisk.includes(fileSystem) && !/^(?:tmp|ram)fs$/.test(fileSystem);
    const title = { bind: `bind mount ${source}`, volume: `volume ${source}`, anonymous: `volume at ${target}` }[kind];
    return {
      kind,
      source,
      target,
      title,
      place: path ?? (isOnServer ? `${server} ${options["device"]}` : title),
      hostPath: path,
      driver,
      options,
      labels: VolumeOptions?.Labels ?? {},
      isReadOnly: ReadOnly === true,
      isLocal: isData({ kind: "bind", name: source, path, fileSystem, users: [] }, usualRoot),
      mayBeLost:
        guardLabelOf(spec, dataLabel) === "disposable" ||
        isDisposable({ source, target }, guardLabelOf(spec, disposableLabel)),
    };
  });
}

/** Whether a mount has data that its service writes, and that its next task on that node finds again. */
export function isKept({ kind, isLocal, isReadOnly, mayBeLost }: SpecMount): boolean {
  return kind !== "anonymous" && isLocal && !isReadOnly && !mayBeLost;
}

/** A label for the guards, which users may put on the service or on its containers. */
export function guardLabelOf(spec: RawObject, key: string): string | undefined {
  const value = objectAt(spec, "Labels")[key] ?? objectAt(containerOf(spec), "Labels")[key];
  return typeof value === "string" ? value : undefined;
}

/** Whether a volume or a path on a node is what a mount's source stands for, whatever its templates become. */
export function isSourceOf({ source }: Pick<SpecMount, "source">, name: string): boolean {
  const parts = source.replace(/(?<=.)\/$/, "").split(/\{\{.*?}}/);
  return new RegExp(`^${parts.map((part) => RegExp.escape(part)).join(".+")}$`).test(name);
}

function containerOf(spec: RawObject): RawObject {
  return objectAt(objectAt(spec, "TaskTemplate"), "ContainerSpec");
}

const mountsSchema = z
  .array(
    z.object({
      Type: text,
      Source: text,
      Target: text,
      ReadOnly: z.boolean().nullish(),
      VolumeOptions: z
        .object({ Labels: labels, DriverConfig: z.object({ Name: text, Options: labels }).nullish() })
        .nullish(),
    }),
  )
  .nullish();
