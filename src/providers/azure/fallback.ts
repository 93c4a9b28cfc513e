import { isBeltError, messageOf } from "../../util/errors.ts";
import { faultOf } from "../cloud/api/fault.ts";
import type { Machine } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { capacityCodes } from "./api/errors.ts";
import { deleteVm, type VmRef } from "./vms.ts";

/** A machine that Azure has accepted, and what to do if it turns out to have no capacity for it. */
export interface Attempt {
  readonly machine: Machine;
  readonly ref: VmRef;
  /** Requests the machine in the next zone or size that the file allows; `undefined` if none is left. */
  readonly next: ((signal: AbortSignal) => Promise<Attempt>) | undefined;
}

/** The result of one check of the machines. */
export interface Listing {
  readonly machines: readonly Machine[];
  /** Azure's error code for each failed machine, by machine id. */
  readonly failures: ReadonlyMap<string, string>;
}

interface Following {
  attempt: Attempt;
  /** Whether the failed machine is being deleted. */
  isClearing: boolean;
}

/**
 * Recreates machines elsewhere if Azure had no capacity for them. Azure first accepts a machine and reports missing capacity only
 * later; the machine then remains in a failed state. Each check of the machines takes one step: it deletes the failed machine,
 * and once that is gone, requests it in the next zone or size that the file allows. Meanwhile the machine counts as being created.
 */
export class Fallback {
  readonly #client: Client;
  readonly #following = new Map<string, Following>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Starts following a machine. */
  watch(attempt: Attempt): void {
    if (attempt.next) this.#following.set(keyOf(attempt.machine), { attempt, isClearing: false });
  }

  /** The machines as they should be shown, after one step for each that found no capacity. */
  async follow(clusterId: string, listing: Listing, signal: AbortSignal): Promise<readonly Machine[]> {
    const seen = new Map(listing.machines.map((machine) => [machine.name, machine]));
    for (const [key, following] of this.#following) {
      const { machine } = following.attempt;
      if (machine.clusterId !== clusterId) continue;
      const shown = await this.#step(
        key,
        following,
        { seen: seen.get(machine.name), failures: listing.failures },
        signal,
      );
      if (shown) seen.set(machine.name, shown);
    }
    return [...seen.values()];
  }

  async #step(
    key: string,
    following: Following,
    { seen, failures }: { readonly seen: Machine | undefined; readonly failures: Listing["failures"] },
    signal: AbortSignal,
  ): Promise<Machine | undefined> {
    const { machine, ref } = following.attempt;
    const isIt = seen?.id === machine.id;
    if (following.isClearing) return isIt ? underWay(machine) : await this.#tryNext(key, following, signal);
    if (!isIt) return seen;
    if (seen.state.kind === "running") this.#following.delete(key);
    if (seen.state.kind !== "failed" || !capacityCodes.test(failures.get(machine.id) ?? "")) return seen;
    await deleteVm(this.#client, ref, signal);
    following.isClearing = true;
    return underWay(machine);
  }

  async #tryNext(key: string, following: Following, signal: AbortSignal): Promise<Machine> {
    const { machine, next } = following.attempt;
    try {
      const attempt = await next?.(signal);
      if (!attempt) throw new Error("no other zone or size is allowed");
      if (attempt.next) this.#following.set(key, { attempt, isClearing: false });
      else this.#following.delete(key);
      return underWay(attempt.machine);
    } catch (error) {
      signal.throwIfAborted();
      if (isBeltError(error) && error.retryable && faultOf(error) !== undefined) return underWay(machine);
      this.#following.delete(key);
      return { ...machine, state: { kind: "failed", reason: messageOf(error) } };
    }
  }
}

function underWay(machine: Machine): Machine {
  return { ...machine, state: { kind: "creating" } };
}

function keyOf({ clusterId, name }: Machine): string {
  return `${clusterId} ${name}`;
}
