import path from "node:path";
import { readTextIfThere } from "../../util/fs/files.ts";
import { decodeText } from "../../util/text/decode.ts";

/** A file of the earlier belt, which kept its clusters in `.belt` too. */
export interface EarlierFile {
  readonly path: string;
  readonly text: string;
}

/** The configuration of a cluster of the earlier belt, from the cluster's folder in `.belt`. */
export async function earlierConfig(folder: string): Promise<EarlierFile | undefined> {
  // Anywhere else, a file of this name is somebody else's.
  if (path.basename(path.dirname(folder)) !== ".belt") return undefined;
  return await firstOf(folder, ["config.yaml", "config.yml"]);
}

/** The settings that the earlier belt had for new clusters, from the working folder. */
export async function earlierDefaults(cwd: string): Promise<EarlierFile | undefined> {
  return await firstOf(cwd, [".belt.yaml", ".belt.yml"]);
}

/** The cluster that was in use, from the earlier belt's own file in `.belt`. */
export async function earlierChoice(home: string): Promise<string | undefined> {
  const text = await readTextIfThere(path.join(home, "active"));
  return /^cluster: *(\S+)$/m.exec(text ?? "")?.[1];
}

async function firstOf(folder: string, names: readonly string[]): Promise<EarlierFile | undefined> {
  for (const name of names) {
    const file = path.join(folder, name);
    const text = await readTextIfThere(file, undefined, decodeText);
    if (text !== undefined) return { path: file, text };
  }
  return undefined;
}
