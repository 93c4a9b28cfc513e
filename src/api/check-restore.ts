import path from "node:path";
import { readSpecText, type SpecText } from "../core/load-spec.ts";
import { registryFor } from "../core/plugins/registry-for.ts";
import { noVariables, readTextVariables } from "../core/variables.ts";
import { lacksOf, operatorKeyFile, placeFile } from "../ops/access/read-bundle.ts";
import { bundleFor, isRestoredHere, type Restored } from "../ops/backup/cluster-of-backup.ts";
import { credentialSets } from "../ops/backup/credentials.ts";
import { possibleHolders } from "../ops/backup/managers.ts";
import { readPublicKeys } from "../ssh/keys.ts";
import type { Dependencies } from "../state/dependencies.ts";
import { clusterFolder, type Home } from "../state/home/home.ts";
import type { Given } from "../state/journal/state.ts";
import { BeltError, isBeltError } from "../util/errors.ts";
import { recallNamed } from "./open-cluster.ts";

/** A restore, and the values of `--set` for it. */
export interface RestoreToCheck extends Omit<Restored, "clusterFile"> {
  readonly sets?: readonly string[];
}

/** A restore that can begin. */
export interface CheckedRestore {
  /** The values to open the cluster with: the user's, and the credentials in the backup. Never print or store them. */
  readonly sets: readonly string[];
  /** Those of the user's values that are no credentials, for a command that is printed. */
  readonly plainSets: readonly string[];
  /** What a restore needs besides the backup and the clouds' credentials, a sentence each. */
  readonly needs: readonly string[];
}

/**
 * Does what a restore does before it turns to the machines: reads the cluster file that it would apply, with its values, files, keys
 * and providers. That is the file of the cluster in this home, or else the backup's.
 *
 * @throws BeltError `spec.invalid`, `usage.invalid`, `usage.plugin`, `guard.quorum`
 */
export async function checkRestore(home: Home, restored: RestoreToCheck, deps: Dependencies): Promise<CheckedRestore> {
  const { backup, as, sets: typed = [] } = restored;
  const lacks = lacksOf(backup, Object.keys(deps.providers));
  const needs = [...lacks];
  const isHere = await isRestoredHere(home, restored, deps).catch((error: unknown) => {
    if (!isBeltError(error, "usage.invalid")) throw error;
    needs.push(`${error.message}. ${error.hint}`); // no fault of the backup
    return false;
  });
  try {
    const { text, given, ownKeys } = await (isHere ? fileHere : fileInBackup)(home, restored, deps);
    const withTyped = { text: text.text, given: { ...given, sets: [...given.sets, ...typed] } };
    const sets = [...credentialSets(backup, withTyped, deps.env), ...typed];
    const { spec, given: now } = await readTextVariables(text, { sets }, given, deps);
    const folder = text.folder ?? deps.cwd;
    const keys = spec.ssh.authorizedKeys.filter((name) => !ownKeys.includes(name));
    await readPublicKeys(keys, { homeFolder: deps.homeFolder, folder });
    const providers = await registryFor(deps, { folder, paths: spec.providerPaths ?? {} });
    await possibleHolders({ spec, given: now, deps: { ...deps, providers } }, backup, as !== undefined);
    return { sets, plainSets: typed.filter((set) => now.sets.includes(set)), needs };
  } catch (error) {
    throw withWayOut(error, isHere ? [] : lacks);
  }
}

interface FileToRestore {
  readonly text: SpecText;
  readonly given: Given;
  /** The public key files that the import will write. */
  readonly ownKeys: readonly string[];
}

async function fileHere(home: Home, { backup, as }: Restored, deps: Dependencies): Promise<FileToRestore> {
  const { journal, source } = await recallNamed(home, as ?? backup.name, deps);
  return { text: await readSpecText(source, deps), given: journal.state.given ?? noVariables, ownKeys: [] };
}

async function fileInBackup(home: Home, restored: Restored, deps: Dependencies): Promise<FileToRestore> {
  const bundle = bundleFor(restored);
  const { text, given, files } = await placeFile(bundle, deps);
  const folder = path.dirname(clusterFolder(home, bundle.name).ownFile);
  return {
    text: { file: "the backup's cluster file", text, folder, readCopied: async (name) => files.get(name) },
    given,
    ownKeys: bundle.operatorKeys.map(({ index }) => operatorKeyFile(index)),
  };
}

/** The usual advice is to edit the file or to run `belt up`, and neither can come before a restore. */
function withWayOut(error: unknown, lacks: readonly string[]): unknown {
  if (!isBeltError(error, "spec.invalid", "usage.invalid", "usage.plugin")) return error;
  const message = error.message.replaceAll("belt up --set", "--set");
  if (lacks.length === 0 && message === error.message) return error;
  const trust = error.hint?.includes("--trust-provider") ? [error.hint] : [];
  const hint = [
    ...trust,
    "Supply what is missing, then run the same command again.",
    ...lacks.map((lack) => `- ${lack}`),
  ].join("\n");
  return new BeltError(error.code, message, { hint, cause: error });
}
