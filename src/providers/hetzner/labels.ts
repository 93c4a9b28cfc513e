import { digest } from "../../util/digest.ts";
import type { MachineRequest } from "../provider.ts";

/** The user's own labels must not begin with this. */
export const labelPrefix = "belt-";

/** What a server's labels say about it; a server without all of them is not ours. */
export interface Marks {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly name: string;
  readonly group: string;
  readonly specHash: string;
  /** As requested: a server shows the id of an image, and a snapshot has no name. */
  readonly image: string;
  /** Tells the host key that the server got, and so the call that created it. */
  readonly key: string;
}

const names = {
  clusterId: "belt-cluster-id",
  clusterName: "belt-cluster",
  name: "belt-machine",
  group: "belt-group",
  specHash: "belt-spec",
  image: "belt-image",
  key: "belt-key",
} as const;

/** The labels of everything that a cluster has in the project. */
export function clusterLabels(cluster: Pick<Marks, "clusterId" | "clusterName">): Readonly<Record<string, string>> {
  return { [names.clusterId]: cluster.clusterId, [names.clusterName]: cluster.clusterName };
}

/** The labels that mark a server as a machine. */
export function serverLabels(marks: Marks): Readonly<Record<string, string>> {
  return {
    ...clusterLabels(marks),
    [names.name]: marks.name,
    [names.group]: marks.group,
    [names.specHash]: marks.specHash,
    [names.image]: marks.image,
    [names.key]: marks.key,
  };
}

/** The labels of the address that is reserved for a machine. */
export function addressLabels(
  machine: Pick<Marks, "clusterId" | "clusterName" | "name">,
): Readonly<Record<string, string>> {
  return { ...clusterLabels(machine), [names.name]: machine.name };
}

/** The name of the machine that labels are about. */
export function machineIn(labels: Readonly<Record<string, string>>): string {
  return labels[names.name] ?? "";
}

/** What a server's labels say, if they mark it as a machine. */
export function readMarks(labels: Readonly<Record<string, string>>): Marks | undefined {
  const [clusterId, clusterName, name] = [labels[names.clusterId], labels[names.clusterName], labels[names.name]];
  const [group, specHash, image] = [labels[names.group], labels[names.specHash], labels[names.image]];
  const key = labels[names.key];
  if (clusterId === undefined || clusterName === undefined || name === undefined || group === undefined)
    return undefined;
  if (specHash === undefined || image === undefined || key === undefined) return undefined;
  return { clusterId, clusterName, name, group, specHash, image, key };
}

/** The mark of a host key. */
export function keyMark({ hostKey }: Pick<MachineRequest, "hostKey">): string {
  return digest(hostKey.publicKey);
}

/** Selects everything that a cluster has. Source: Hetzner's API reference, label selector. */
export function ofCluster(clusterId: string): string {
  return `${names.clusterId}==${clusterId}`;
}

/** Selects everything of clusters with this name. */
export function ofClustersNamed(name: string): string {
  return `${names.clusterName}==${name}`;
}

/** Selects the servers of one group of a cluster. */
export function ofGroup(clusterId: string, group: string): string {
  return `${ofCluster(clusterId)},${names.group}==${group}`;
}
