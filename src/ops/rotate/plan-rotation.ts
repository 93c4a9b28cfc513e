import type { ClusterContext } from "../../core/context.ts";
import { observeKnownNodes } from "../../core/observe/observe.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { judgeChange } from "../../core/plan/guards.ts";
import { blockerOf } from "../../core/plan/planned.ts";
import { actionsOn } from "../../core/run/approval.ts";
import { requireSshKey } from "../../state/keys/keys.ts";
import type { KeyKind } from "../../state/keys/rotations.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { findOperator } from "../access/change-access.ts";
import { authority } from "./authority.ts";
import type { Intended, KeyRotation } from "./key-rotation.ts";
import { checkRequest, commandOf, keysOf } from "./request.ts";
import { sshKey } from "./ssh-key.ts";
import { swarmCa } from "./swarm-ca.ts";
import { tokens, unlockKey } from "./swarm-keys.ts";
import type { RotationPlan, RotationRequest, RotationStep } from "./types.ts";

const rotations: Readonly<Record<KeyKind, KeyRotation>> = {
  ssh: sshKey,
  ca: authority,
  "swarm-ca": swarmCa,
  tokens,
  "unlock-key": unlockKey,
};

/** After this long, in milliseconds, the same command replaces every key anew: it may be typed because of another leak. */
const resumableMs = 86_400_000;

/** A plan with what it was made from, and the work of its steps. */
export interface Planned {
  readonly plan: RotationPlan;
  readonly observed: Observed;
  readonly work: ReadonlyMap<KeyKind, Intended>;
}

/** Plans a rotation, or the rest of an interrupted one. Changes nothing. @throws BeltError the first refusal, if no step is due. */
export async function planRotation(
  context: ClusterContext,
  request: RotationRequest,
  signal: AbortSignal,
): Promise<Planned> {
  const { deps, spec, journal, keyring } = context;
  checkRequest(request, deps.clock.now());
  if (journal.state.met.size === 0)
    throw new BeltError("usage.no-cluster", `${spec.name} has no machines yet, so there is no key to replace`, {
      hint: "Create them: belt up",
    });
  await requireSshKey(context.folder, spec.name);
  if (request.operator !== undefined) await findOperator(context, request.operator, signal);
  const command = commandOf(request);
  const { underWay, history } = await keyring.rotations();
  const earlier = underWay[command];
  const resumed = earlier && deps.clock.now() - Date.parse(earlier.at) < resumableMs ? earlier : undefined;
  const observed = await observeKnownNodes(context, signal);
  const work = new Map<KeyKind, Intended>();
  const stepFor = async (key: KeyKind): Promise<RotationStep> => {
    if (resumed && !resumed.left.includes(key) && (history[key]?.at ?? "") >= resumed.at)
      return { key, state: "done", what: ["The interrupted run replaced it."] };
    try {
      const intended = await rotations[key]({ context, request, observed, from: resumed?.from[key] }, signal);
      if ("skipped" in intended) {
        if (request.keys === "all" || request.finish)
          return { key, state: "skipped", what: [intended.skipped.message] };
        throw intended.skipped;
      }
      work.set(key, intended);
      return { key, state: "due", what: intended.what };
    } catch (error) {
      if (signal.aborted || !isBeltError(error) || keysOf(request).length === 1) throw error;
      return { key, state: "refused", what: [error.message], refusal: blockerOf(error) };
    }
  };
  const steps = await Promise.all(keysOf(request).map(stepFor));
  const refusal = steps.find((step) => step.refusal)?.refusal;
  if (refusal && work.size === 0) throw new BeltError(refusal.code, refusal.message, refusal);
  const restarted = work.get("ca")?.restarts ?? [];
  const guard =
    restarted.length > 0 ? judgeChange("restart-engine", restarted, { ...observed, inTurn: true }) : undefined;
  const restarts = actionsOn("restart-engine", restarted);
  return { plan: { request, steps, restarts, guard, resumes: resumed?.at, command }, observed, work };
}
