import type { Backup, Bundle } from "../../state/bundle.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { clusterFolder, clusterNames, type Home } from "../../state/home/home.ts";
import { openJournal } from "../../state/journal/journal.ts";
import { writeRotations } from "../../state/keys/rotations.ts";
import { BeltError } from "../../util/errors.ts";
import { randomHex } from "../../util/random.ts";
import { namePattern } from "../../util/text/names.ts";
import { importBundle } from "../access/import-cluster.ts";
import { hasNewerKeys, renewKeys } from "../access/renew-keys.ts";

/** What is restored, and to what. */
export interface Restored {
  readonly backup: Backup;
  /** The name of a copy on machines of its own. */
  readonly as?: string | undefined;
  /** The text of the copy's cluster file; by default that of the backup. */
  readonly clusterFile?: string | undefined;
}

/**
 * The name of the cluster that a backup is restored to: the one in this home with its id, which is imported if it is not here. With
 * `as`, a copy of that name with an id of its own and no machines yet; the same call finds the copy again.
 *
 * @throws BeltError `usage.invalid` if another cluster has the name.
 */
export async function clusterOfBackup(home: Home, restored: Restored, deps: Dependencies): Promise<string> {
  const { backup, as } = restored;
  if (!(await isRestoredHere(home, restored, deps))) {
    await importBundle(home, bundleFor(restored), deps);
    await writeRotations(clusterFolder(home, as ?? backup.name), { ...backup.rotations, isRestored: true });
  } else if (as === undefined && (await hasNewerKeys(home, backup, deps))) await renewKeys(home, backup, deps);
  return as ?? backup.name;
}

/** Whether the cluster that a backup is restored to is in this home. @throws BeltError `usage.invalid` if another has its name. */
export async function isRestoredHere(home: Home, { backup, as }: Restored, deps: Dependencies): Promise<boolean> {
  const name = as ?? backup.name;
  if (!(await clusterNames(home)).includes(name)) return false;
  const { state } = await openJournal(deps.store.journal(clusterFolder(home, name).journal), deps.clock);
  const isOurs = as === undefined ? state.clusterId === backup.id : state.swarmId === backup.swarmId;
  if (isOurs && (as === undefined || state.clusterId !== backup.id)) return true;
  throw new BeltError("usage.invalid", `a different cluster named ${name} already exists in ${home.path}`, {
    reason: "exists",
    hint: "Restore the backup under another name with --as NAME, or work in another folder.",
  });
}

/** What is imported for a restore. @throws BeltError `usage.invalid` for a copy's bad name. */
export function bundleFor({ backup: { swarm: _, ...bundle }, as, clusterFile }: Restored): Bundle {
  return as === undefined ? bundle : copyOf(bundle, as, clusterFile);
}

/** The same cluster without its machines, under another name and id. Another file has nothing to do with what the first one named. */
function copyOf(bundle: Bundle, name: string, clusterFile: string | undefined): Bundle {
  if (!namePattern.test(name))
    throw new BeltError("usage.invalid", `"${name}" is not a valid cluster name`, {
      hint: "Use lower-case letters, digits and dashes, such as drill.",
    });
  const { activeNode: _, takenHosts: __, places: ___, ...rest } = bundle;
  const copy = { ...rest, name, id: randomHex(16), knownHosts: "", made: [] };
  if (clusterFile === undefined) return copy;
  return { ...copy, clusterFile, operatorKeys: [], files: [], references: [], given: undefined, images: undefined };
}
