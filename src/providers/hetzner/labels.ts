import { z } from "zod";
import { digest } from "../../util/digest.ts";
import type { MachineRequest } from "../provider.ts";

/** The user's own labels must not begin with this. */
export const labelPrefix = "belt-";

/** The labels of a machine. */
const marksSchema = z.object({
  clusterId: z.string(),
  clusterName: z.string(),
  name: z.string(),
  group: z.string(),
  specHash: z.string(),
  /** As requested: a server shows the id of an image, and a snapshot has no name. */
  image: z.string(),
  /** Identifies the host key that the server got, and so the call that created it. */
  key: z.string(),
});

/** What a server's labels say about it; a server without all of them is not ours. */
export type Marks = z.infer<typeof marksSchema>;

const names = {
  clusterId: "belt-cluster-id",
  clusterName: "belt-cluster",
  name: "belt-machine",
  group: "belt-group",
  specHash: "belt-spec",
  image: "belt-image",
  key: "belt-key",
} as const;
const fields = marksSchema.keyof().options;

/** The labels of everything that a cluster has in the project. */
export function clusterLabels(cluster: Pick<Marks, "clusterId" | "clusterName">): Readonly<Record<string, string>> {
  return { [names.clusterId]: cluster.clusterId, [names.clusterName]: cluster.clusterName };
}

/** The labels that mark a server as a machine. */
export function serverLabels(marks: Marks): Readonly<Record<string, string>> {
  return Object.fromEntries(fields.map((field) => [names[field], marks[field]]));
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
  return marksSchema.safeParse(Object.fromEntries(fields.map((field) => [field, labels[names[field]]]))).data;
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
