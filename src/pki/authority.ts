import { BeltError } from "../util/errors.ts";
import type { Secret } from "../util/secret.ts";

/** A certificate and its key, PEM text. */
export interface Credential {
  readonly certificatePem: string;
  readonly keyPem: Secret;
}

/**
 * A cluster's certificate authority. P-256 throughout. During a rotation it consists of two, which are both trusted: the old one signs for
 * engines, so that clients without the new one keep working, and the new one signs for clients.
 */
export interface Authority {
  /** The trusted certificates, the oldest first. */
  readonly certificatePem: string;
  /** Set if another copy of the cluster has replaced it: the error for issuing. Certificates on hosts are then not judged by it. */
  readonly replaced?: BeltError;
  /** Whether its key is here: without it, certificates can be checked but not issued. */
  readonly canIssue: boolean;
  /** When the CA that signs for the engines expires, in milliseconds since the epoch. */
  readonly endMs: number;
  /** Issues a server certificate for a machine, with all its addresses and names. */
  issueServer(names: readonly string[], addresses: readonly string[]): Credential;
  /** Issues a client certificate for a year, or for `days`. @throws BeltError `state.no-authority`, as `issueServer` does */
  issueClient(commonName: string, days?: number): Credential;
  /** Signs a text as the CA of the engines: ECDSA with SHA-256, in base64. @throws BeltError `state.no-authority` */
  sign(text: string): string;
  /**
   * Why a client certificate cannot be used with this key, now or for `days` more: the end of a sentence that begins with the
   * certificate. Undefined if it is valid.
   */
  clientFault(certificatePem: string, keyPem: Secret, days: number): string | undefined;
  /** Whether a server certificate is ours, covers exactly these names and addresses, and is valid for `days` more. */
  accepts(certificatePem: string, names: readonly string[], addresses: readonly string[], days: number): boolean;
}

/** The error for issuing without the authority's key. */
export function withoutKey(): BeltError {
  return new BeltError("state.no-authority", "the key of the cluster's certificate authority is missing", {
    hint: "Anyone who has the key can share it: belt export --with-ca cluster.age. If the key is lost, replace the authority: belt rotate ca --revoke-now",
  });
}
