/**
 * The proof of a host key: a statement on the machine, signed with the key of the cluster's CA. It lets every copy of the cluster verify
 * a machine that another copy has created. No machine can make one, and a copied one is useless without the private host key.
 */
import { verify } from "node:crypto";
import type { Authority } from "../../pki/authority.ts";
import { hostProofFile } from "../../providers/hosts.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import { pemBlocks } from "../../util/text/pem.ts";
import { field, runScript } from "./steps/script.ts";

/** What a proof states of the machine with its name. */
export interface HostClaim {
  readonly id: string;
  readonly hostKey: string;
  /** When the machine was created or adopted, in milliseconds since the epoch. */
  readonly sinceMs: number;
}

type Named = Pick<Machine, "clusterId" | "name">;

/** No certificate begins like this, so neither signature can pass for the other. */
function signedText({ clusterId, name }: Named, claim: string): string {
  return JSON.stringify(["beltkit host key 1", clusterId, name, claim]);
}

/** A proof, as one word. @throws BeltError `state.no-authority` */
export function makeProof(authority: Authority, machine: Named, claim: HostClaim): string {
  const encoded = Buffer.from(JSON.stringify(claim)).toString("base64");
  return `${encoded}.${authority.sign(signedText(machine, encoded))}`;
}

/** What a proof states; `undefined` unless one of these CAs has signed it for this cluster and name. */
export function claimIn(proof: string, machine: Named, authorityPem: string): HostClaim | undefined {
  const [encoded = "", signature = ""] = proof.split(".");
  const text = Buffer.from(signedText(machine, encoded));
  try {
    if (!pemBlocks(authorityPem).some((pem) => verify("sha256", text, pem, Buffer.from(signature, "base64"))))
      return undefined;
    return JSON.parse(Buffer.from(encoded, "base64").toString());
  } catch {
    return undefined; // a damaged certificate proves nothing
  }
}

/**
 * Whether a claim may replace the pin of a machine's name. No provider lists the present id of an adopted host, so there it must be
 * of a later adoption than the known one.
 */
export function supersedes({ id, sinceMs }: HostClaim, machine: Machine, pinnedId: string | undefined): boolean {
  if (id === pinnedId) return false;
  return machine.given ? sinceMs > (Date.parse(machine.createdAt) || 0) : id === machine.id;
}

/** The line of a script that reports the proof. */
export const sayProof = `[ ! -f ${hostProofFile} ] || { read -r proof <${hostProofFile}; say hostProof "$proof"; }`;

/** A machine's proof, unchecked; empty if it has none. @throws BeltError `ssh.*` */
export async function readProof(connection: Connection, signal: AbortSignal): Promise<string> {
  const script = { title: "read the proof of its host key", text: sayProof, readOnly: true, deadlineMs: 10_000 };
  return field((await runScript(connection, script, signal)).fields, "hostProof");
}
