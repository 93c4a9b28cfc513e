import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { refusal } from "../outcomes.ts";
import type { CreateOutcome, Machine, MachineRequest } from "../provider.ts";
import type { Inventory } from "./inventory.ts";

/** Creates the missing machines: existing names are reported as they are, the others are requested together. */
export async function createMissing(
  inventory: Inventory,
  requests: readonly MachineRequest[],
  signal: AbortSignal,
  make: (missing: readonly MachineRequest[]) => Promise<readonly CreateOutcome[]>,
): Promise<readonly CreateOutcome[]> {
  signal.throwIfAborted();
  const outcomes = new Map<string, CreateOutcome>();
  const missing: MachineRequest[] = [];
  for (const [clusterId, some] of Map.groupBy(requests, (request) => request.clusterId)) {
    const there = await inventory.lookUp(clusterId, signal);
    for (const request of some) {
      const machine = there.get(request.name);
      if (machine && machine.state.kind !== "removing") outcomes.set(request.name, { kind: "exists", machine });
      else missing.push(request);
    }
  }
  for (const outcome of await make(missing)) outcomes.set(nameOf(outcome), outcome);
  signal.throwIfAborted();
  return requests.map(
    ({ name }) => outcomes.get(name) ?? refusal(name, new BeltError("internal", `${name} was not requested`)),
  );
}

/** Machines that this call created are `accepted`, because they have the host key of this call. */
export function outcomesFrom(
  batch: readonly MachineRequest[],
  machines: readonly Machine[],
  why: () => unknown,
): readonly CreateOutcome[] {
  const byName = new Map(machines.map((machine) => [machine.name, machine]));
  return batch.map(({ name }) => {
    const machine = byName.get(name);
    return machine ? { kind: "accepted", machine } : refusal(name, why());
  });
}

/** Requests that one call can create together: they differ only in name. */
export type Batch = readonly [MachineRequest, ...MachineRequest[]];

/** Creates machines with one call for each batch; what a call throws refuses its machines. */
export async function createBatches(
  batches: readonly (readonly MachineRequest[])[],
  parallel: number,
  create: (batch: Batch) => Promise<readonly CreateOutcome[]>,
): Promise<readonly CreateOutcome[]> {
  const outcomes: CreateOutcome[] = [];
  await mapBounded(batches, parallel, async ([first, ...rest]) => {
    if (!first) return;
    const batch: Batch = [first, ...rest];
    outcomes.push(...(await create(batch).catch((error) => batch.map(({ name }) => refusal(name, error)))));
  });
  return outcomes;
}

/** Splits a list into parts of at most `size` items. */
export function chunks<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, index) =>
    items.slice(index * size, (index + 1) * size),
  );
}

/** The name that an outcome is about. */
export function nameOf(outcome: CreateOutcome): string {
  return outcome.kind === "refused" ? outcome.name : outcome.machine.name;
}
