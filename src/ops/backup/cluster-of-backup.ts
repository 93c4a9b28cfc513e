import { setInClusterFile } from "../../config/edit/edit.ts";
import type { Backup, Bundle } from "../../state/bundle.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { clusterFolder, clusterNames, type Home } from "../../state/home/home.ts";
import { openJournal } from "../../state/journal/journal.ts";
import { BeltError } from "../../util/errors.ts";
import { randomHex } from "../../util/random.ts";
import { namePattern } from "../../util/text/names.ts";
import { importBundle } from "../access/import-cluster.ts";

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
export async function clusterOfBackup(
  home: Home,
  { backup: { swarm, ...bundle }, as, clusterFile }: Restored,
  deps: Dependencies,
): Promise<string> {
  const name = as ?? bundle.name;
  if (!(await clusterNames(home)).includes(name)) {
    await importBundle(home, as === undefined ? bundle : copyOf(bundle, as, clusterFile), deps);
    return name;
  }
  const { state } = await openJournal(deps.store.journal(clusterFolder(home, name).journal), deps.clock);
  const isOurs = as === undefined ? state.clusterId === bundle.id : state.swarmId === bundle.swarmId;
  if (isOurs && (as === undefined || state.clusterId !== bundle.id)) return name;
  throw new BeltError("usage.invalid", `${name} in ${home.path} is another cluster than the one in the backup`, {
    hint: "Restore it under another name with --as NAME, or work in another folder.",
  });
}

/** The same cluster without its machines, under another name and id. Another file has nothing to do with what the first one named. */
function copyOf(bundle: Bundle, name: string, clusterFile: string | undefined): Bundle {
  if (!namePattern.test(name))
    throw new BeltError("usage.invalid", `"${name}" is not a name for a cluster`, {
      hint: "Use lower-case letters, digits and dashes, such as drill.",
    });
  const { activeNode: _, takenHosts: __, ...rest } = bundle;
  const copy = { ...rest, name, id: randomHex(16), knownHosts: "", made: [] };
  if (clusterFile === undefined)
    return { ...copy, clusterFile: setInClusterFile(bundle.clusterFile, [[["name"], name]]) };
  return { ...copy, clusterFile, operatorKeys: [], given: undefined, images: undefined };
}
