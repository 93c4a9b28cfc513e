import path from "node:path";
import type { Cluster } from "../api/types.ts";
import { bucketPlace } from "../ops/backup/bucket.ts";
import { type BackupPlace, folderPlace } from "../ops/backup/store.ts";
import type { Io } from "./context.ts";

/** A place for backups, and one file in it if the words named that. */
export interface NamedPlace {
  readonly place: BackupPlace;
  readonly file: string | undefined;
}

type Around = Pick<Io, "cwd" | "env" | "clock">;

/** Opens what the user named: a name that ends with `.age` is a file, every other one a folder, here or in a bucket. */
export function placeNamed(word: string, { cwd, env, clock }: Around): NamedPlace {
  const isBucket = word.startsWith("s3://");
  const whole = isBucket ? word : path.resolve(cwd, word);
  const open = (folder: string): BackupPlace => (isBucket ? bucketPlace(folder, { env, clock }) : folderPlace(folder));
  if (!whole.endsWith(".age")) return { place: open(whole), file: undefined };
  return { place: open(path.dirname(whole)), file: path.basename(whole) };
}

/** Where the cluster file keeps backups; else the working folder. */
export function placeOf({ spec, source }: Pick<Cluster, "spec" | "source">, { cwd, env, clock }: Around): NamedPlace {
  const folder = source.kind === "file" ? path.dirname(source.path) : cwd;
  return placeNamed(spec.backup?.to ?? cwd, { cwd: folder, env, clock });
}
