import type { NodeSpec } from "../../config/types.ts";
import type { Machine } from "../../providers/provider.ts";
import type { HostReading } from "../hosts/read-ahead.ts";
import type { PhaseResult } from "../run/results.ts";

/** A machine that was made, adopted or found. */
export interface ObtainedMachine extends PhaseResult {
  readonly machine: Machine;
  /** What was read from an existing host right before it was adopted. */
  readonly reading?: HostReading | undefined;
}

/** One machine to bring up, and how far. */
export interface Task {
  readonly name: string;
  /** Its node in the swarm; absent for a machine outside the swarm. */
  readonly node: NodeSpec | undefined;
  /** Whether the machine gets an engine and certificates; a bare one is only reached. */
  readonly bootstrap: boolean;
  /** Whether it existed before this command. */
  readonly existed: boolean;
  /** Resolves with the machine once it exists and has an address. */
  readonly machine: () => Promise<ObtainedMachine>;
  /** Called if the machine could not be brought up. */
  readonly failed?: (error: unknown) => void;
}
