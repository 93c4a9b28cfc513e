import { isDeepStrictEqual } from "node:util";
import { answerDeadlineMs, type ClusterContext, emit, machinesByName } from "../../core/context.ts";
import { reading } from "../../core/hosts/engine/configure-engine.ts";
import { keysSince, reportedKeys } from "../../core/hosts/engine/daemon-json.ts";
import type { KeptEngine } from "../../core/hosts/engine/kept-engine.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

const maxAtOnce = 16;

/**
 * Names the other machines that have the settings which an undo takes back. An engine that was new, down or in no swarm got them
 * outside of the rollout's steps, so nothing was saved there.
 *
 * @param undone the engines that the undo covers, by name.
 */
export async function noteNotUndone(
  context: ClusterContext,
  undone: ReadonlyMap<string, KeptEngine>,
  signal: AbortSignal,
): Promise<void> {
  const changes = [...undone.values()]
    .map(({ keys }) => Object.entries(keysSince(keys)))
    .filter(({ length }) => length > 0);
  if (changes.length === 0) return;
  const others = [...(await machinesByName(context, signal)).values()].filter(
    ({ name, state }) => state.kind === "running" && !undone.has(name),
  );
  const answers = await mapBounded(others, maxAtOnce, async (machine) => {
    const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
    const fields = await mustRunScript(connection, reading, signal);
    if (!fields.has("owned")) return false;
    const owned = reportedKeys(machine.name, fields, "owned");
    return changes.some((change) => change.every(([key, value]) => isDeepStrictEqual(owned[key], value)));
  });
  signal.throwIfAborted();
  const found = answers.map((answer) => (answer.status === "fulfilled" ? answer.value : undefined));
  for (const [has, what] of [
    [true, "the undone settings are still on"],
    [undefined, "could not check whether the undone settings are also on"],
  ] as const) {
    const names = others.flatMap(({ name }, index) => (found[index] === has ? name : []));
    if (names.length === 0) continue;
    const message = `${what} ${compressNames(names)}, which this undo does not cover. Correct the cluster file, then run: belt up`;
    emit(context, { event: "note", message });
  }
}
