import { emit, type LiveCluster } from "../../core/context.ts";
import { nodePlatform } from "../../swarm/tasks/platforms.ts";
import type { VolumeHost } from "./volume-host.ts";

/** A machine's processor, such as `arm64`. Only an engine outside the swarm has to be asked. */
export async function architectureOf({ node, session }: VolumeHost, signal: AbortSignal): Promise<string> {
  return (nodePlatform(node) ?? (await session.engine.version(signal))).architecture;
}

/** Files on their way to a machine. `writtenOn` is the architecture that they come from, if that is known. */
interface Arriving {
  readonly volumes: readonly string[];
  readonly writtenOn: string | undefined;
  readonly to: VolumeHost;
}

/** Warns of files from another architecture. A database may start on them and still misread them, so no health check would tell. */
export async function warnOfArchitecture(
  context: Pick<LiveCluster, "deps">,
  { volumes, writtenOn, to }: Arriving,
  signal: AbortSignal,
): Promise<void> {
  const own = writtenOn && (await architectureOf(to, signal));
  if (own === writtenOn) return;
  emit(context, {
    event: "note",
    message: `the files of ${volumes.join(", ")} come from ${writtenOn}, but ${to.name} is ${own}: programs among them will not run there, and a database may misread its files or indexes. Load a database from a dump instead, or rebuild its indexes afterwards`,
  });
}
