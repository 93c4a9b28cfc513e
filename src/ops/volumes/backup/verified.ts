/** When the newest backups were last verified, and which of them failed. That is kept in the swarm's record of volumes. */
import { z } from "zod";
import type { ClusterContext } from "../../../core/context.ts";
import { openSwarm } from "../../../core/observe/open-swarm.ts";
import type { Held } from "../../../core/run/under-lock.ts";
import type { Outcome } from "../../../state/result.ts";
import { belt, type Finding, warning } from "../../../util/finding.ts";
import { isReadOnly } from "../../../util/read-only.ts";
import { updateVolumeRecord, type VolumeRecord } from "../record.ts";

/** How late a verification may be, as a factor of the time between two. */
const grace = 1.2;
const mostCharacters = 1000;

const schema = z.object({
  /** When the last verification of all volumes ended, whatever its result. */
  at: z.string().optional(),
  /** Without `volumes`, it is unknown which have failed, and only a verification of all clears it. */
  failure: z.object({ at: z.string(), why: z.string(), volumes: z.array(z.string()).optional() }).optional(),
});

type Verified = z.infer<typeof schema>;

/** What one verification has found. */
interface Verification {
  readonly atMs: number;
  /** The volumes that it was asked for; none for all. */
  readonly named: readonly string[];
  readonly passed: readonly string[];
  readonly errors: readonly string[];
}

/** What the record says of verifications. */
export function verifiedIn(record: VolumeRecord): Verified {
  return schema.safeParse(record["verified"]).data ?? {};
}

/** The change that a verification makes to the record. Pure. */
export function withVerification(
  record: VolumeRecord,
  { atMs, named, passed, errors }: Verification,
): { readonly verified: Verified } {
  const at = new Date(atMs).toISOString();
  const before: Verified = named.length === 0 ? { at } : verifiedIn(record);
  const left = before.failure ? before.failure.volumes?.filter((one) => !named.includes(one)) : [];
  if (errors.length === 0) {
    const failure = before.failure && left?.length !== 0 ? { ...before.failure, volumes: left } : undefined;
    return { verified: { ...before, failure } };
  }
  const tried = new Set(named.length > 0 ? named : record.backups.map(({ volume }) => volume));
  const failed = [...tried].filter((one) => !passed.includes(one));
  // Of twins, one may pass and the other fail.
  const volumes = left && failed.length >= errors.length ? [...left, ...failed] : undefined;
  return { verified: { ...before, failure: { at, why: errors.join("; ").slice(0, mostCharacters), volumes } } };
}

/** Records the outcome of a verification, unless it was of one chosen backup, which need not be the newest. */
export async function recordVerification<
  Result extends Outcome & { readonly backups: readonly { readonly volume: string }[] },
>(
  { context, signal }: Pick<Held, "context" | "signal">,
  {
    volumes: named = [],
    backup,
  }: { readonly volumes?: readonly string[] | undefined; readonly backup?: string | undefined },
  outcome: Result,
): Promise<Result> {
  if (backup !== undefined || isReadOnly()) return outcome;
  const found = {
    atMs: context.deps.clock.now(),
    named,
    passed: outcome.backups.map(({ volume }) => volume),
    errors: outcome.failures.map(({ error }) => error.message),
  };
  await updateVolumeRecord(await openSwarm(context, signal), (record) => withVerification(record, found), signal);
  return outcome;
}

/** A verification that has failed, or that is late by the cluster file's schedule. */
export function verificationFindings(
  { spec, deps }: Pick<ClusterContext, "deps" | "spec">,
  record: VolumeRecord,
): readonly Finding[] {
  const everyMs = spec.backup?.volumes?.verifyEveryMs;
  const { at, failure } = verifiedIn(record);
  const fix = belt("volume verify");
  if (failure) {
    const message = `the backups of volumes failed verification at ${failure.at.slice(0, 19)}Z: ${failure.why}`;
    return [warning("backup.verify-failed", "volumes", message, fix)];
  }
  if (
    everyMs === undefined ||
    record.backups.length === 0 ||
    (at && deps.clock.now() - Date.parse(at) <= everyMs * grace)
  )
    return [];
  const when = at ? `were last verified at ${at.slice(0, 19)}Z` : "have not been verified yet";
  return [warning("backup.verify-overdue", "volumes", `the backups of volumes ${when}`, fix)];
}
