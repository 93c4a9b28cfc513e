import { z } from "zod";
import { digest } from "../../util/digest.ts";
import type { MachineRequest } from "../provider.ts";

/** What belt notes in the metadata of a server. */
const marksSchema = z.object({
  clusterId: z.string(),
  clusterName: z.string(),
  name: z.string(),
  group: z.string(),
  specHash: z.string(),
  /** As requested, and what that was then: a server that boots from a volume shows no image. */
  image: z.string(),
  imageId: z.string(),
  /** As requested, and the name of the flavor that this was. They differ for an id or an amount of memory. */
  size: z.string(),
  flavor: z.string(),
  /** Identifies the host key that the server got, and so the call that created it. */
  key: z.string(),
  port: z.string(),
  /** `fixed` if the address of its port is the public one. */
  publicAddress: z.enum(["floating", "fixed", "none"]),
  /** Whether zones mean anything for it: the cloud has several, or the file names one. */
  zoned: z.enum(["yes", "no"]),
});

/** What a server's metadata says about it; a server without all of it is not ours. */
export type Marks = z.infer<typeof marksSchema>;

const keys: Readonly<Record<keyof Marks, string>> = {
  clusterId: "belt-cluster-id",
  clusterName: "belt-cluster",
  name: "belt-machine",
  group: "belt-group",
  specHash: "belt-spec",
  image: "belt-image",
  imageId: "belt-image-id",
  size: "belt-size",
  flavor: "belt-flavor",
  key: "belt-key",
  port: "belt-port",
  publicAddress: "belt-public-address",
  zoned: "belt-zoned",
};
const fields = marksSchema.keyof().options;

/** The metadata for some or all marks. */
export function metadataOf(marks: Partial<Marks>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    fields.flatMap((field) => (marks[field] === undefined ? [] : [[keys[field], marks[field]]])),
  );
}

/** What a server's metadata says, if it marks the server as a machine. */
export function readMarks(metadata: Readonly<Record<string, string>>): Marks | undefined {
  return marksSchema.safeParse(Object.fromEntries(fields.map((field) => [field, metadata[keys[field]]]))).data;
}

/** The mark of a host key. */
export function keyMark({ hostKey }: Pick<MachineRequest, "hostKey">): string {
  return digest(hostKey.publicKey);
}

/** The tag of a cluster's servers. Tags only make lists shorter, and are digests because they have at most 60 characters. */
export function clusterTag(clusterId: string): string {
  return `belt-id-${digest(clusterId)}`;
}

/** The tag of the servers of all clusters with this name. */
export function nameTag(clusterName: string): string {
  return `belt-name-${digest(clusterName)}`;
}

/** The description of an item in Neutron. It is the only mark that Neutron takes in the call that creates the item. */
export function descriptionOf(clusterId: string, ...details: readonly string[]): string {
  return ["belt", clusterId, ...details].join(" ");
}

/** The details in a description; `undefined` if it does not mark its item as this cluster's. */
export function detailsIn(description: string, clusterId: string): readonly string[] | undefined {
  const [tool, id, ...details] = description.split(" ");
  return tool === "belt" && id === clusterId ? details : undefined;
}
