import path from "node:path";
import { clusterFolder } from "../../state/home/home.ts";
import type { CliContext } from "../context.ts";

/** The logs of a cluster as paths from the working folder, the newest first. */
export async function logsOf({ io, library }: CliContext, cluster: string): Promise<readonly string[]> {
  const { log } = clusterFolder({ path: await library.home() }, cluster);
  return (await io.host.logsIn(log)).map((name) => path.relative(io.cwd, path.join(log, name)));
}
