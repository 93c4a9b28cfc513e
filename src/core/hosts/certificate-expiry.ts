import path from "node:path";
import { readCertificate } from "../../pki/fits.ts";
import type { ClusterFolder } from "../../state/home/home.ts";
import { authorityFile, authorityKeyFile, operatorHere } from "../../state/keys/keys.ts";
import { belt, type Finding, finding } from "../../util/finding.ts";
import { ownerOf, readTextIfThere } from "../../util/fs/files.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Observed } from "../observe/observed.ts";
import { settingsLabel } from "../plan/owned-labels.ts";
import { certificateFile } from "./steps/paths.ts";
import { decodedField, type Fields } from "./steps/script.ts";
import { findRoot } from "./swarm-state.ts";

const dayMs = 86_400_000;

/** How long before its end a certificate is warned of. From then on, belt's commands renew their own. */
const aheadMs = 30 * dayMs;

/** The end of one certificate. */
export interface Expiry {
  /** `granted` is a client certificate that only somebody else can renew; `manager` and `worker` are swarm certificates. */
  readonly of: "authority" | "client" | "granted" | "engine" | "manager" | "worker" | "swarm-root";
  /** Absent for those in the cluster's folder. */
  readonly machine?: string;
  /** Whose access a `granted` one is. */
  readonly operator?: string | undefined;
  /** In milliseconds since the epoch. */
  readonly endMs: number;
  /** For how long it was issued; absent if unknown. */
  readonly lifeMs?: number;
}

function expiryOf(pem: string | undefined, about: Omit<Expiry, "endMs">): readonly Expiry[] {
  const certificate = readCertificate(pem ?? "");
  if (!certificate) return [];
  const endMs = certificate.validToDate.getTime();
  return [{ ...about, endMs, lifeMs: endMs - certificate.validFromDate.getTime() }];
}

/** The cluster's authority and this operator's client certificate, as far as they exist. Reads no private key. */
export async function expiriesInFolder(folder: ClusterFolder): Promise<readonly Expiry[]> {
  const [authority, client, keyOwner, operator] = await Promise.all([
    readTextIfThere(authorityFile(folder)),
    readTextIfThere(path.join(folder.clientCertificates, "cert.pem")),
    ownerOf(authorityKeyFile(folder)),
    operatorHere(folder),
  ]);
  return [
    ...expiryOf(authority, { of: "authority" }),
    ...expiryOf(client, keyOwner === undefined ? { of: "granted", operator } : { of: "client" }),
  ];
}

/** The engines' certificates, from the day of renewal that `up` noted in each node's labels. Pure. */
export function expiriesInLabels({ machines }: Pick<Observed, "machines">): readonly Expiry[] {
  return machines.flatMap(({ name, node }) => {
    const renewalMs = Date.parse(/\brenewal:(\S+)/.exec(node?.labels[settingsLabel] ?? "")?.[1] ?? "");
    return Number.isNaN(renewalMs) ? [] : [{ of: "engine", machine: name, endMs: renewalMs + aheadMs } as const];
  });
}

/** Lines of a script that report a machine's certificates, which are public, for {@link expiriesIn}. */
export const certificateLines = `${findRoot}
say engineCertificate "$(base64 -w0 ${certificateFile} 2>/dev/null)"
say nodeCertificate "$(base64 -w0 "$root/swarm/certificates/swarm-node.crt" 2>/dev/null)"
say rootCertificate "$(base64 -w0 "$root/swarm/certificates/swarm-root-ca.crt" 2>/dev/null)"`;

/** The certificates that {@link certificateLines} reported, without those that are missing or damaged. Pure. */
export function expiriesIn(machine: string, fields: Fields): readonly Expiry[] {
  const node = decodedField(fields, "nodeCertificate");
  const isManager = readCertificate(node ?? "")?.subject.includes("OU=swarm-manager");
  return [
    ...expiryOf(decodedField(fields, "engineCertificate"), { of: "engine", machine }),
    ...expiryOf(node, { of: isManager ? "manager" : "worker", machine }),
    ...expiryOf(decodedField(fields, "rootCertificate"), { of: "swarm-root", machine }),
  ];
}

/**
 * A node renews its certificate by itself before 80% of its life are over, so only a later one is worth a warning. An operator's
 * access lasts 30 days by default, and would be warned of from its first day.
 */
function warningMs({ of, lifeMs = Number.POSITIVE_INFINITY }: Expiry): number {
  if (of === "manager" || of === "worker") return Math.min(aheadMs, lifeMs * 0.15);
  return of === "granted" && lifeMs < 2 * aheadMs ? 7 * dayMs : aheadMs;
}

/** The certificates that have expired or soon will, each with its date and the command that renews it. Pure. */
export function judgeExpiries(expiries: readonly Expiry[], nowMs: number): readonly Finding[] {
  // Nothing that an expired CA has signed can be renewed without it.
  const isCaOver = expiries.some(({ of, endMs }) => of === "authority" && endMs < nowMs);
  const due = expiries.filter(
    (one) => one.endMs - nowMs < warningMs(one) && !(isCaOver && (one.of === "client" || one.of === "engine")),
  );
  const day = ({ endMs }: Expiry): string => new Date(endMs).toISOString().slice(0, 10);
  const alike = Map.groupBy(due, (one) => `${one.of} ${day(one)} ${one.endMs < nowMs}`);
  return [...alike.values()].flatMap((some): readonly Finding[] => {
    const [first] = some;
    if (!first) return [];
    const machines = some.flatMap(({ machine }) => machine ?? []);
    const isOver = first.endMs < nowMs;
    const { subject, fix } = renewalOf(first, compressNames(machines), isOver);
    const what = `${subject} ${isOver ? "expired" : "expires"} on ${day(first)}`;
    // Without a client certificate, all of belt still works.
    const kind = isOver && first.of !== "client" ? "problem" : "warning";
    const found = finding(kind, isOver ? "certificates.expired" : "certificates.expiring", machines, what, fix);
    return [{ ...found, subject: found.subject || first.of }];
  });
}

function renewalOf({ of, operator }: Expiry, names: string, isOver: boolean) {
  switch (of) {
    case "authority":
      return { subject: "the cluster's certificate authority", fix: belt("rotate ca --revoke-now") };
    case "client":
      return { subject: "your client certificate", fix: belt("env") };
    case "granted": {
      const command = operator === undefined ? "belt export cluster.age" : belt("access add", operator);
      return {
        subject: "your client certificate",
        fix: `Ask whoever gave you access to send you a new file, made with: ${command}`,
      };
    }
    case "engine":
      return { subject: `the engine's certificate on ${names}`, fix: belt("up") };
    case "swarm-root":
      return { subject: "the swarm's root certificate", fix: belt("rotate swarm-ca") };
    case "manager":
    case "worker": {
      const rejoin = of === "manager" ? belt("recover") : belt("up");
      const fix = isOver ? rejoin : belt("restart --engine", names);
      return { subject: `the swarm certificate of ${names}, which Docker has failed to renew,`, fix };
    }
  }
}
