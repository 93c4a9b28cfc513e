import { mapBounded } from "../util/async/concurrency.ts";
import { BeltError, messageOf } from "../util/errors.ts";
import type { CreateOutcome, Machine, MachineRequest, RemoveOutcome } from "./provider.ts";

/** A refused request, with the reason. */
export function refusal(name: string, reason: unknown): CreateOutcome {
  return { kind: "refused", name, error: errorOf(reason) };
}

/** What was thrown, as an error. */
export function errorOf(reason: unknown): Error {
  return reason instanceof Error ? reason : new BeltError("internal", messageOf(reason));
}

/** Creates machines with one call each; what a call throws refuses its machine. */
export async function createEach(
  requests: readonly MachineRequest[],
  parallel: number,
  create: (request: MachineRequest, index: number) => Promise<CreateOutcome>,
): Promise<readonly CreateOutcome[]> {
  const results = await mapBounded(requests, parallel, create);
  return results.map((result, index) =>
    result.status === "fulfilled" ? result.value : refusal(requests[index]?.name ?? "", result.reason),
  );
}

/** The errors of machines whose removal failed, by machine id. */
export type RemovalErrors = ReadonlyMap<string, Error>;

/** Removes machines with one call each. */
export async function removeEach(
  machines: readonly Machine[],
  parallel: number,
  remove: (machine: Machine) => Promise<unknown>,
): Promise<RemovalErrors> {
  const errors = new Map<string, Error>();
  await mapBounded(machines, parallel, (one) => remove(one).catch((reason) => errors.set(one.id, errorOf(reason))));
  return errors;
}

/** The outcomes of a removal, in the order of the machines. */
export function removeOutcomes(machines: readonly Machine[], errors: RemovalErrors): readonly RemoveOutcome[] {
  return machines.map((machine) => {
    const error = errors.get(machine.id);
    return error ? { kind: "failed", machine, error } : { kind: "removed", machine };
  });
}
