import path from "node:path";
import { clusterFolder as localFolder, rootFolder } from "../../providers/local/layout.ts";
import { isBeltError } from "../../util/errors.ts";
import { createdAtNs } from "../../util/fs/file-contents.ts";
import { journalFile } from "../journal/file.ts";
import { readRecords } from "../journal/read-records.ts";
import { clusterFolder, clusterNames, type Home } from "./home.ts";

type Env = Readonly<Record<string, string | undefined>>;

/**
 * Whether this host's records show that belt created a cluster from this very folder: the local provider has a cluster with the id
 * in one of its journals, and the folder and that journal were there first. A clone, a copy or an archive of the same folder has
 * the id too, but was created later, and nobody can set that time.
 */
export async function wasUsedHere(home: Home, env: Env): Promise<boolean> {
  for (const name of await clusterNames(home)) if (await precedesRecord(home, name, env)) return true;
  return false;
}

async function precedesRecord(home: Home, name: string, env: Env): Promise<boolean> {
  const folder = clusterFolder(home, name);
  try {
    const own = await Promise.all([home.path, folder.path, folder.journal].map(createdAtNs));
    if (own.includes(undefined)) return false;
    const { records } = readRecords(folder.journal, await journalFile(folder.journal).read());
    const id = records.find((record) => record.kind === "cluster")?.id;
    const recorded = id && (await createdAtNs(path.join(localFolder(rootFolder(env), id), "cluster.json")));
    return typeof recorded === "bigint" && own.every((created) => created !== undefined && created < recorded);
  } catch (error) {
    if (isBeltError(error)) return false;
    throw error;
  }
}
