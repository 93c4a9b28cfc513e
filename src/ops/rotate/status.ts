import type { ClusterContext } from "../../core/context.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { createdMs } from "../../pki/create-authority.ts";
import { readCertificate } from "../../pki/fits.ts";
import { authorityFile } from "../../state/keys/keys.ts";
import { historyIn, type KeyKind, keyKinds, mergeHistories } from "../../state/keys/rotations.ts";
import type { FindingReport } from "../../util/finding.ts";
import { readTextIfThere } from "../../util/fs/files.ts";
import { pemBlocks } from "../../util/text/pem.ts";
import { conditionOf } from "../doctor/condition.ts";
import { keyFindings } from "../doctor/keys.ts";
import type { KeyStatus } from "./types.ts";

/** Each key with its age: from its certificate, or else from its last rotation, or else from the age of the cluster. */
export async function keyStatus(
  context: ClusterContext,
  signal: AbortSignal,
): Promise<{ readonly keys: readonly KeyStatus[]; readonly findings: readonly FindingReport[] }> {
  const { keyring, folder, journal } = context;
  const observed = await observe(context, true, signal, readingDeadlineMs);
  const swarm = observed.nodes && keyring.swarm;
  const history = mergeHistories((await keyring.rotations()).history, historyIn(swarm?.labels ?? {}));
  const iso = (ms: number | undefined) => (ms === undefined ? undefined : new Date(ms).toISOString());
  const earliest = (times: readonly (string | undefined)[]) => times.filter(Boolean).sort()[0];
  const caPem = pemBlocks((await readTextIfThere(authorityFile(folder))) ?? "").at(-1) ?? "";
  const ca = readCertificate(caPem);
  const root = readCertificate(swarm?.root ?? "");
  // The journal of an imported cluster begins with the import.
  const born = earliest([
    journal.records[0]?.at,
    iso(swarm?.createdMs),
    ...observed.machines.map(({ machine }) => iso(Date.parse(machine?.createdAt ?? "") || undefined)),
  ]);
  const isOutdated = (await keyring.outdatedAuthority()) !== undefined;
  const tokensAt = [history.tokens?.at, history["swarm-ca"]?.at].filter(Boolean).sort().at(-1);
  // Docker backdates a root by some minutes.
  const [from, made] = [root?.validFromDate.getTime(), Date.parse(history["swarm-ca"]?.at ?? "") || swarm?.createdMs];
  const rootSince = iso(from !== undefined && made !== undefined && Math.abs(made - from) < 600_000 ? made : from);
  const found: Readonly<Record<KeyKind, { since?: string | undefined; expires?: string | undefined } | undefined>> = {
    ssh: journal.state.met.size > 0 ? { since: history.ssh?.at ?? born } : undefined,
    ca: isOutdated
      ? { since: history.ca?.at }
      : ca && { since: iso(createdMs(caPem)), expires: ca.validToDate.toISOString() },
    "swarm-ca": swarm && { since: rootSince, expires: root?.validToDate.toISOString() },
    tokens: swarm && { since: tokensAt ?? iso(swarm.createdMs) },
    "unlock-key": swarm?.settings.autolock ? { since: history["unlock-key"]?.at ?? iso(swarm.createdMs) } : undefined,
  };
  const keys = keyKinds.map((key): KeyStatus => {
    const { since, expires } = found[key] ?? {};
    const last = history[key];
    const isUnknown = key !== "ssh" && key !== "ca" && !swarm && observed.swarmKnown;
    return {
      key,
      state: found[key] ? "present" : isUnknown ? "unknown" : "absent",
      ...(since && { since }),
      ...(since && (key === "tokens" || key === "unlock-key") && !last && { isUpperBound: true }),
      ...(expires && { expires }),
      ...(last && { rotated: { at: last.at, by: last.by } }),
    };
  });
  return { keys, findings: (await keyFindings(context, observed, signal)).map(conditionOf) };
}
