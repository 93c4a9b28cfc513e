import { type ClusterContext, machinesByName } from "../../core/context.ts";
import type { Machine } from "../../providers/provider.ts";
import { messageOf } from "../../util/errors.ts";

type Listing = Pick<ClusterContext, "deps" | "fleet" | "id" | "journal" | "sessions" | "spec">;

/** The pause after a list has failed, in milliseconds: it doubles each time. */
const backOffMs = { first: 60_000, most: 600_000 };

/** The provider's last list of the machines. After a failure, and after an empty answer, the one before stays. */
export class MachineList {
  machines: ReadonlyMap<string, Machine> = new Map();
  /** When the provider was last asked, by the monotonic clock. */
  atMs = Number.NEGATIVE_INFINITY;
  /** Why the list is old; empty if it is not. */
  error = "";
  #failures = 0;
  /** How often in a row the provider has listed no machine. */
  empties = 0;

  /** Asks the provider if the list is older than this. */
  async refresh(context: Listing, mostAgeMs: number, signal: AbortSignal): Promise<void> {
    const nowMs = context.deps.clock.elapsed();
    const dueMs = this.error ? Math.min(backOffMs.first * 2 ** (this.#failures - 1), backOffMs.most) : mostAgeMs;
    if (nowMs - this.atMs < dueMs) return;
    const listed = await machinesByName(context, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      this.error = `could not get the list of machines from the provider: ${messageOf(error)}`;
    });
    this.atMs = nowMs;
    this.empties = listed?.size === 0 ? this.empties + 1 : 0;
    if (this.empties > 0) this.error = "the provider lists no machine of the cluster";
    if (!listed || this.empties > 0) return void this.#failures++;
    await this.#replace(context, listed);
    [this.error, this.#failures] = ["", 0];
  }

  /** For machines that are neither listed nor answer: their addresses may be somebody else's by now. */
  async forget(context: Listing): Promise<void> {
    await this.#replace(context, new Map());
  }

  /** Makes the next `refresh` ask. */
  expire(): void {
    this.atMs = Number.NEGATIVE_INFINITY;
  }

  async #replace({ sessions }: Listing, machines: ReadonlyMap<string, Machine>): Promise<void> {
    for (const machine of this.machines.values())
      if (machines.get(machine.name)?.id !== machine.id) await sessions.drop(machine);
    this.machines = machines;
  }
}
