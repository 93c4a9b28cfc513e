import { type ClusterContext, emit } from "../../core/context.ts";
import { managerOrNone } from "../../core/observe/leader.ts";
import type { Observed } from "../../core/observe/observed.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Phase } from "../../state/events.ts";
import { operatorHere } from "../../state/keys/keys.ts";
import { type KeyKind, mergeHistories } from "../../state/keys/rotations.ts";
import { noManager } from "../../swarm/managers.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { publishHistory } from "../access/publish-history.ts";
import type { RotationRequest } from "./types.ts";

/** What the rotation of a key is planned from. */
export interface Planning {
  readonly context: ClusterContext;
  readonly request: RotationRequest;
  readonly observed: Observed;
  /** The digest that the key had when an interrupted run began to replace it. */
  readonly from: string | undefined;
}

/** The planned work on one key. */
export interface Intended {
  /** For the user, a sentence each. */
  readonly what: readonly string[];
  /** The machines whose engines restart. */
  readonly restarts?: readonly PresentView[];
  /** Resolves with whether the key is replaced; if not, the same command has to go on. Failures of machines go to the results. */
  run(step: Stepping, signal: AbortSignal): Promise<boolean>;
}

/** Plans the rotation of one kind of key. `skipped` says why there is nothing to replace. @throws BeltError if it is refused. */
export type KeyRotation = (
  planning: Planning,
  signal: AbortSignal,
) => Promise<Intended | { readonly skipped: BeltError }>;

/** What the work on one key gets from the executor. */
export interface Stepping {
  readonly results: RunResults;
  /** Whether the user accepted that the swarm has no quorum while a manager's engine restarts. */
  readonly acceptPause: boolean;
  /** Stores the key's digest before the first change. Resolves with the stored one, which differs if an interrupted run has replaced it. */
  begin(digest: string): Promise<string>;
}

/** Records that a key with this digest was replaced, here and for the other copies of the cluster. */
export async function noteReplaced(
  context: ClusterContext,
  kind: KeyKind,
  { from, trusted }: { readonly from: string; readonly trusted?: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  const { deps, keyring } = context;
  const last = {
    at: new Date(deps.clock.now()).toISOString(),
    by: `${deps.username} on ${deps.hostname}`,
    replaced: [from],
    ...(trusted && { trusted: [...trusted] }),
  };
  await keyring.update(({ history }) => ({ history: mergeHistories(history, { [kind]: last }) }));
  const manager = await managerOrNone(context, signal);
  if (manager) await publishHistory(context, manager, signal);
}

/** Runs one machine's part and reports it. A failure does not mark the machine as failed: it works, with its old key. */
export async function onMachine(
  context: Pick<ClusterContext, "deps">,
  { results, machine, phase }: { readonly results: RunResults; readonly machine: string; readonly phase: Phase },
  work: () => Promise<PhaseResult>,
): Promise<boolean> {
  emit(context, { event: "phase-started", machine, phase });
  try {
    emit(context, { event: "phase-finished", machine, phase, ...(await work()) });
    return true;
  } catch (error) {
    if (!isBeltError(error) || isBeltError(error, "interrupted", "guard.lock")) throw error;
    if (!results.failed.has(machine)) results.report(machine, phase, error);
    return false;
  }
}

/** @throws BeltError `state.no-authority` in the folder of an operator with access of their own. */
export async function requireOwner({ folder, spec }: ClusterContext, what: string): Promise<void> {
  if ((await operatorHere(folder)) === undefined) return;
  throw new BeltError(
    "state.no-authority",
    `only a copy of ${spec.name} with the cluster's own key can replace ${what}`,
    {
      hint: "Ask the cluster's owner to run this command.",
    },
  );
}

/** The reason to skip a key of the swarm, if the cluster has none. @throws BeltError `swarm.no-leader` if no manager answers. */
export function withoutSwarm({ context, observed }: Planning): { readonly skipped: BeltError } | undefined {
  if (observed.nodes) return undefined;
  if (observed.swarmKnown) throw noManager(observed.swarmError ?? "");
  const hint = "To create one: belt up";
  return {
    skipped: new BeltError("usage.invalid", `${context.spec.name} has no swarm`, { reason: "not-applicable", hint }),
  };
}
