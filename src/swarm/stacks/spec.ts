import type { RawObject } from "../engine.ts";
import { isPushedReference, noRegistry, parseImageName, pushedPath } from "../image-reference.ts";
import { constraintsOf } from "../tasks/data-spec.ts";
import { type PlacementNode, suits } from "../tasks/placement.ts";
import { platformsIn } from "../tasks/platforms.ts";
import { isObject, objectAt, present } from "../tasks/previous-spec.ts";

/** Docker's labels: the stack of an object, and a service's image as its file names it. */
export const stackLabel = "com.docker.stack.namespace";
export const imageLabel = "com.docker.stack.image";
/** On a service: a salted hash of its registry login, which the engine never shows. */
export const loginLabel = "belt.login";
/** On the secrets and configs that beltkit made: a salted hash of the content. */
export const contentLabel = "belt.content";
/** On a job that must complete before a deploy changes the other services. From it, a rollback knows what not to run again. */
export const migrationLabel = "belt.migration";
/** Set by users: a constraint that at least one node of a global service must meet. */
export const needsLabel = "belt.needs";

/** What a service refers to by id. */
export type Kind = "network" | "secret" | "config";

/** Something that a service refers to. */
export interface Reference {
  readonly kind: Kind;
  readonly name: string;
}

/** The value at a path of keys. */
export function valueAt(spec: RawObject, ...path: readonly string[]): unknown {
  return path.reduce<unknown>((value, key) => (isObject(value) ? value[key] : undefined), spec);
}

/** The objects of the list at a path of keys. */
export function listAt(spec: RawObject, ...path: readonly string[]): readonly RawObject[] {
  const list = valueAt(spec, ...path);
  return Array.isArray(list) ? list.filter(isObject) : [];
}

/** A copy with another value at a path of keys; without the key for `undefined`. */
export function withValue(spec: RawObject, [key = "", ...rest]: readonly string[], value: unknown): RawObject {
  return present({ ...spec, [key]: rest.length === 0 ? value : withValue(objectAt(spec, key), rest, value) });
}

export const container = ["TaskTemplate", "ContainerSpec"] as const;

export function nameOf(spec: RawObject): string {
  return String(spec["Name"]);
}

export function labelOf(spec: RawObject, key: string): string | undefined {
  const value = valueAt(spec, "Labels", key);
  return typeof value === "string" ? value : undefined;
}

export function imageOf(spec: RawObject): string {
  return String(valueAt(spec, ...container, "Image") ?? "");
}

/** The name under which a service's image was pushed; `undefined` for other images. */
export function pushedNameOf(spec: RawObject): string | undefined {
  const [image, label = ""] = [imageOf(spec), labelOf(spec, imageLabel)];
  const name = label !== image && isPushedReference(image) && parseImageName(label);
  // The label stays when someone sets another image by hand.
  return name && image.startsWith(`${noRegistry}${pushedPath(name)}:`) ? label : undefined;
}

/** `Replicated`, `Global`, `ReplicatedJob` or `GlobalJob`. */
export function modeOf(spec: RawObject): string {
  return Object.entries(objectAt(spec, "Mode")).find(([, value]) => value)?.[0] ?? "Replicated";
}

/** Whether a service is a job, which runs again with every write. */
export function isJob(spec: RawObject): boolean {
  return modeOf(spec).endsWith("Job");
}

/** Whether a service is a job that a deploy runs first. */
export function isMigration(spec: RawObject): boolean {
  return isJob(spec) && labelOf(spec, migrationLabel) !== undefined;
}

/** The number of tasks; `undefined` for a global service. */
export function replicasOf(spec: RawObject): number | undefined {
  const { Replicas, TotalCompletions } = Object(valueAt(spec, "Mode", modeOf(spec)));
  return modeOf(spec).startsWith("Global") ? undefined : Number(Replicas ?? TotalCompletions ?? 1);
}

/** What a stack loses without a global service whose label says that it may have no node; `undefined` for all others. */
export function optionalReason(spec: RawObject): string | undefined {
  return (modeOf(spec).startsWith("Global") && labelOf(spec, "belt.optional")) || undefined;
}

export { constraintsOf };

/** Whether a node meets a service's constraints, and has a platform of its image. */
export function fitsOn(spec: RawObject, node: PlacementNode): boolean {
  return suits({ constraints: constraintsOf(spec), platforms: platformsIn(spec) }, node);
}

/** A copy in which each network, secret and config has the name and the id that `to` gives. The engine takes networks by name. */
export function withReferences(
  spec: RawObject,
  to: (reference: Reference) => { readonly name: string; readonly id?: string | undefined },
): RawObject {
  const mapped = (from: RawObject, path: readonly string[], map: (item: RawObject) => RawObject): RawObject =>
    listAt(from, ...path).length === 0 ? from : withValue(from, path, listAt(from, ...path).map(map));
  const stored = (kind: Kind, key: string) => (item: RawObject) => {
    const { name, id } = to({ kind, name: String(item[`${key}Name`]) });
    return present({ ...item, [`${key}Name`]: name, [`${key}ID`]: id });
  };
  const network = (item: RawObject) => ({
    ...item,
    Target: to({ kind: "network", name: String(item["Target"]) }).name,
  });
  const withNetworks = mapped(spec, ["TaskTemplate", "Networks"], network);
  const withSecrets = mapped(withNetworks, [...container, "Secrets"], stored("secret", "Secret"));
  const result = mapped(withSecrets, [...container, "Configs"], stored("config", "Config"));
  // A credential spec repeats the id of the one config that is not a file.
  const runtime = listAt(result, ...container, "Configs").find(({ Runtime }) => Runtime);
  return runtime
    ? withValue(result, [...container, "Privileges", "CredentialSpec", "Config"], runtime["ConfigID"])
    : result;
}

/** The warning for a rollback that changes what a secret's file holds. A task with an outdated password may well keep running. */
export function earlierSecrets(now: RawObject, earlier: RawObject): string | undefined {
  const byFile = (spec: RawObject) =>
    new Map(listAt(spec, ...container, "Secrets").map((one) => [valueAt(one, "File", "Name"), one["SecretName"]]));
  const present = byFile(now);
  const files = [...byFile(earlier)].flatMap(([file, name]) => ((present.get(file) ?? name) === name ? [] : file));
  if (files.length === 0) return undefined;
  return `${nameOf(now)} gets the earlier value of the secret ${files.join(", ")}: if that is no longer valid, its tasks may run but not work`;
}

/** The networks, secrets and configs of a service. */
export function referencesIn(spec: RawObject): readonly Reference[] {
  const found: Reference[] = [];
  withReferences(spec, (reference) => {
    found.push(reference);
    return reference;
  });
  return found;
}

/** The subnets of a network, in CIDR notation. */
export function subnetsOf(network: RawObject): readonly string[] {
  return listAt(network, "IPAM", "Config").flatMap(({ Subnet }) => (Subnet ? String(Subnet) : []));
}
