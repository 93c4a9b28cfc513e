import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { z } from "zod";
import { type Cluster, openCluster } from "../../src/index.ts";
import { quoteCommand } from "../../src/util/process/shell.ts";

/** The folder in which belt runs, and the name of its cluster. */
export interface Site {
  readonly folder: string;
  readonly name: string;
}

const notesSchema = z.object({ name: z.string(), clusterId: z.string().optional() });
const notesFile = (folder: string): string => path.join(folder, "cloud-test.json");

/** Makes a temporary folder for a cluster with a random name. */
export async function newSite(): Promise<Site> {
  const name = `cloudtest-${randomBytes(4).toString("hex")}`;
  const folder = await mkdtemp(path.join(tmpdir(), `${name}-`));
  await mkdir(path.join(folder, ".belt")); // so that no folder above is taken for the home
  await writeFile(notesFile(folder), JSON.stringify({ name }));
  return { folder, name };
}

/** The site of an earlier run. Rejects for any other folder, whose cluster must not be removed. */
export async function siteIn(folder: string): Promise<Site> {
  const notes = await readNotes(folder).catch(() => undefined);
  if (!notes) throw new Error(`${folder} is not the folder of a cloud test`);
  return { folder, name: notes.name };
}

/** Opens the cluster through the library, for what no command does. This works after `belt down` too. */
export function openSite({ folder }: Site): Promise<Cluster> {
  return openCluster({ cwd: folder, file: "cluster.yml" });
}

/** Notes the cluster's id, which `belt down` forgets. Resolves with whether belt still has the cluster. */
export async function noteClusterId(site: Site): Promise<boolean> {
  await using cluster = await openSite(site);
  if (!cluster.state.journal().some(({ kind }) => kind === "cluster")) return false;
  await writeFile(notesFile(site.folder), JSON.stringify({ name: site.name, clusterId: cluster.id }));
  return true;
}

/** The id that was noted; `undefined` if `belt up` never began. */
export async function notedClusterId({ folder }: Site): Promise<string | undefined> {
  return (await readNotes(folder)).clusterId;
}

/** The command that removes what a run has left, from any folder. */
export function cleaningCommand({ folder }: Site): string {
  const root = path.resolve(import.meta.dirname, "../..");
  return quoteCommand(["npm", "--prefix", root, "run", "test:cloud", "--", "--clean", folder]);
}

async function readNotes(folder: string): Promise<z.infer<typeof notesSchema>> {
  return notesSchema.parse(JSON.parse(await readFile(notesFile(folder), "utf8")));
}
