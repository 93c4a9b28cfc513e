import type { Cluster } from "../../api/types.ts";
import type { Emit } from "../../state/events.ts";
import type { CliContext } from "../context.ts";
import { shortageLine } from "./scale.ts";

/** The services that will be short of replicas, one per line; with `--json`, they are emitted as notes instead. */
export async function shortageLines(
  context: CliContext,
  cluster: Cluster,
  { names, emit }: { readonly names: readonly string[]; readonly emit: Emit },
): Promise<readonly string[]> {
  const lines = (await cluster.nodes.shortages(names, context.signal)).map(shortageLine);
  if (!context.globals.json) return lines;
  for (const message of lines) emit({ event: "note", at: context.io.clock.now(), message });
  return [];
}
