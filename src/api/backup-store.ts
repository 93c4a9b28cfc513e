import path from "node:path";
import type { ClusterContext } from "../core/context.ts";
import { bucketStore } from "../ops/backup/bucket.ts";
import { type BackupPlace, backupFolder } from "../ops/backup/store.ts";
import type { Dependencies } from "../state/dependencies.ts";

/** A store for backups, and one file in it if one was named. */
export interface NamedStore {
  readonly place: BackupPlace;
  readonly file: string | undefined;
}

type Around = Pick<Dependencies, "cwd" | "env" | "clock">;

/** Opens what the user named: a name that ends with `.age` is a file, every other one a folder, here or in a bucket. */
export function storeNamed(location: string, { cwd, env, clock }: Around): NamedStore {
  const isBucket = location.startsWith("s3://");
  const whole = isBucket ? location : path.resolve(cwd, location);
  const open = (folder: string): BackupPlace => (isBucket ? bucketStore(folder, { env, clock }) : backupFolder(folder));
  if (!whole.endsWith(".age")) return { place: open(whole), file: undefined };
  return { place: open(path.dirname(whole)), file: path.basename(whole) };
}

/** Where the cluster file keeps backups; else the working folder. */
export function storeOf(
  { spec, source }: Pick<ClusterContext, "spec" | "source">,
  { cwd, env, clock }: Around,
): NamedStore {
  const folder = source.kind === "file" ? path.dirname(source.path) : cwd;
  return storeNamed(spec.backup?.to ?? cwd, { cwd: folder, env, clock });
}
