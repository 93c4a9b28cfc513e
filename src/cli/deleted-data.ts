import type { Cluster } from "../api/types.ts";
import type { Plan } from "../core/plan/planned.ts";
import type { Overrides } from "../core/run/overrides.ts";
import type { CliContext } from "./context.ts";
import { say } from "./output.ts";

/** The machines that a plan destroys, with or without a successor. */
export function destroyedBy({ changes }: Plan): readonly string[] {
  return changes.flatMap(({ action, machine }) => (action === "destroy" || action === "replace" ? machine : []));
}

/** In a dry run, lists the data that is deleted with these machines. Unless a flag permits that, the data guard's refusal names it. */
export async function listDeletedData(
  context: CliContext,
  { allowDataLoss, copyVolumes: copies }: Pick<Overrides, "allowDataLoss" | "copyVolumes">,
  cluster: Cluster,
  leaving: readonly string[],
): Promise<void> {
  const { globals, signal } = context;
  if (!globals.dryRun || leaving.length === 0 || !(allowDataLoss || copies)) return;
  const { machines } = await cluster.observe({ swarm: false }, signal);
  // An existing host is only released, and keeps its data.
  const names = machines.flatMap(({ name, machine }) =>
    leaving.includes(name) && machine && !machine.given ? name : [],
  );
  const moves = copies
    ? await cluster.volumes.planCopy(names, { removed: true, othersCome: true, allowDataLoss }, signal)
    : [];
  const found = await cluster.nodes.localVolumes(signal);
  const { volumes = [], unreachable = [] } = found.kind === "unknown" ? { unreachable: names } : found;
  for (const { name, node, disk, description = name } of volumes) {
    const isMoved = moves.some((move) => move.from === node && move.volumes.includes(name));
    if (names.includes(node) && !disk && !isMoved) say(context, `Delete with ${node}: ${description}`);
  }
  for (const name of unreachable.filter((one) => names.includes(one)))
    say(context, `Delete with ${name}: any data on it, which could not be listed`);
}
