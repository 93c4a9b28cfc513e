import type { Blocker, GuardReport } from "../../core/plan/planned.ts";
import type { Action } from "../../core/run/approval.ts";
import type { DataLossConsent } from "../../core/run/overrides.ts";
import type { KeyKind } from "../../state/keys/rotations.ts";
import type { Outcome } from "../../state/result.ts";
import type { ExternalCa } from "../../swarm/api/root-ca.ts";

/** The keys to replace, and how. */
export interface RotationRequest extends DataLossConsent {
  /** With `all`, keys that the cluster does not have are skipped. */
  readonly keys: readonly KeyKind[] | "all";
  /** Leave no time to change over: the old CA is dropped at once, logins with the old SSH key end, and no rollout window is waited for. */
  readonly now?: boolean;
  /** Drop the old CA that an earlier rotation has left trusted. */
  readonly finish?: boolean;
  /** Who signs for the swarm from now on; needed only to move to or from an external CA. `file` names the certificate in messages. */
  readonly swarmCa?: "internal" | (ExternalCa & { readonly file?: string }) | undefined;
  /** An operator whose access and open logins end first. */
  readonly operator?: string | undefined;
}

/** What a rotation does with one key. */
export interface RotationStep {
  readonly key: KeyKind;
  /** `done`: by the interrupted run that this one finishes. `skipped`: the cluster has no such key, or belt cannot replace it. */
  readonly state: "due" | "done" | "skipped" | "refused";
  /** For the user, a sentence each. */
  readonly what: readonly string[];
  /** Why it is refused. The other keys are replaced all the same. */
  readonly refusal?: Blocker;
}

/** What a rotation would do. */
export interface RotationPlan {
  readonly request: RotationRequest;
  readonly steps: readonly RotationStep[];
  /** The engines that restart, and the quorum guard's verdict on that. */
  readonly restarts: readonly Action[];
  readonly guard: GuardReport | undefined;
  /** When the interrupted run began that this one finishes, in ISO 8601. */
  readonly resumes: string | undefined;
  /** The command that does this, and finishes it after an interruption. */
  readonly command: string;
}

/** How a rotation ended. */
export interface RotationOutcome extends Outcome {
  /** The keys that are replaced, except on the machines that have failed. */
  readonly replaced: readonly KeyKind[];
  /** Whether engines trust the old CA beside the new one. */
  readonly trustsOldCa: boolean;
  /** The operators whose client certificates are from the old CA. */
  readonly outdatedOperators: readonly string[];
}

/** One key of a cluster. Times are in ISO 8601. */
export interface KeyStatus {
  readonly key: KeyKind;
  /** `absent` if the cluster has no such key, `unknown` if no manager answers. */
  readonly state: "present" | "absent" | "unknown";
  /** When it was made. */
  readonly since?: string;
  /** Set if it may be younger: Docker does not tell when somebody replaced it without belt. */
  readonly isUpperBound?: true;
  readonly expires?: string;
  /** Its last rotation by belt. */
  readonly rotated?: { readonly at: string; readonly by: string };
}
