import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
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

const notesSchema = z.object({
  name: z.string(),
  /** `belt down` forgets it; absent if `belt up` never began. */
  clusterId: z.string().optional(),
  /** Whether a search has removed machines, which belt then misses. */
  hasSweptMachines: z.boolean().optional(),
});

/** What a later cleanup must know about a run. */
export type Notes = z.infer<typeof notesSchema>;

const notesFile = (folder: string): string => path.join(folder, "cloud-test.json");

/** The files with a login that belt looks for in its working folder. */
const loginFiles = /^(clouds|secure|clouds-public)\.(ya?ml|json)$/;

/** Makes a temporary folder for a cluster with a random name, in which belt finds the same login as in `cwd`. */
export async function newSite(cwd: string): Promise<Site> {
  const name = `cloudtest-${randomBytes(4).toString("hex")}`;
  const folder = await mkdtemp(path.join(tmpdir(), `${name}-`));
  await mkdir(path.join(folder, ".belt")); // so that no folder above is taken for the home
  await writeFile(notesFile(folder), JSON.stringify({ name }));
  for (const file of await readdir(cwd))
    if (loginFiles.test(file)) await symlink(path.join(cwd, file), path.join(folder, file));
  return await enterSite(folder);
}

/**
 * Makes a run's folder the working one, so that the library in this process uses the same account as belt. Rejects for any other
 * folder, whose cluster must not be removed.
 */
export async function enterSite(folder: string): Promise<Site> {
  const notes = await readNotes({ folder }).catch(() => undefined);
  if (!notes) throw new Error(`${folder} is not the folder of a cloud test`);
  process.chdir(folder);
  return { folder, name: notes.name };
}

/** Deletes the folder, with the cluster's keys and its backup. */
export async function removeSite({ folder }: Site): Promise<void> {
  process.chdir(tmpdir());
  await rm(folder, { recursive: true });
}

/** Opens the cluster through the library, for what no command does. This works after `belt down` too. */
export function openSite({ folder }: Site): Promise<Cluster> {
  return openCluster({ cwd: folder, file: "cluster.yml" });
}

export async function readNotes({ folder }: Pick<Site, "folder">): Promise<Notes> {
  return notesSchema.parse(JSON.parse(await readFile(notesFile(folder), "utf8")));
}

export async function addNotes(site: Site, notes: Partial<Notes>): Promise<void> {
  await writeFile(notesFile(site.folder), JSON.stringify({ ...(await readNotes(site)), ...notes }));
}

/** The command that removes what a run has left, from any folder. */
export function cleaningCommand({ folder }: Site): string {
  const root = path.resolve(import.meta.dirname, "../..");
  return quoteCommand(["npm", "--prefix", root, "run", "test:cloud", "--", "--clean", folder]);
}
