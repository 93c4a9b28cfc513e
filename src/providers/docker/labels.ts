import { digest } from "../../util/digest.ts";

/** What a container is for. `work` is that of an image's build, or a trial. */
export type Kind = "machine" | "ports" | "work" | "image";

/** The labels on all that this provider makes. It lists and removes only by them. */
export const label = {
  kind: "beltkit.kind",
  cluster: "beltkit.cluster",
  clusterName: "beltkit.cluster-name",
  /** What cannot change after creation, as JSON. */
  record: "beltkit.record",
} as const;

/** A cluster. Names repeat, ids do not. */
export interface Owner {
  readonly clusterId: string;
  readonly clusterName: string;
}

/** The labels of a cluster's network and volumes. */
export function ownedBy({ clusterId, clusterName }: Owner): Readonly<Record<string, string>> {
  return { [label.cluster]: clusterId, [label.clusterName]: clusterName };
}

/** Those of a container or an image. Each inherits the other's, so all are always set. */
export function labelsOf(kind: Kind, record: object = {}, owner: Owner = { clusterId: "", clusterName: "" }) {
  return { ...ownedBy(owner), [label.kind]: kind, [label.record]: JSON.stringify(record) };
}

/** The query for what has a label, with this value if one is given. */
export function withLabel(key: string, value?: string): string {
  return `filters=${encodeURIComponent(JSON.stringify({ label: [value === undefined ? key : `${key}=${value}`] }))}`;
}

/** The name of a cluster's network, and the start of those of its containers. */
export function prefixOf({ clusterId, clusterName }: Owner): string {
  return `belt-${clusterName}-${digest(clusterId).slice(0, 6)}`;
}
