import { z } from "zod";
import type { Requests } from "./calls.ts";
import { updateSwarm } from "./swarm.ts";
import { tlsInfo } from "./values.ts";

/** A CA outside the swarm that speaks cfssl's protocol. */
export interface ExternalCa {
  /** Its address for signing: `https://ca.example:8888/api/v1/cfssl/sign`. */
  readonly url: string;
  /** Its root certificate, PEM. */
  readonly certificate: string;
}

/** Lets the swarm begin to move to a new root: that of an external CA, or else one that it creates. A move that is under way is given up. */
export async function beginRootRotation(
  calls: Requests,
  external: ExternalCa | undefined,
  signal: AbortSignal,
): Promise<void> {
  await changeCa(
    calls,
    ({ ForceRotate }) =>
      external
        ? {
            SigningCACert: external.certificate,
            ExternalCAs: [{ Protocol: "cfssl", URL: external.url, CACert: external.certificate }],
          }
        : { ForceRotate: Number(ForceRotate ?? 0) + 1 }, // the external CAs stay for now: they must sign the new root
    signal,
  );
}

/** Removes the external CAs from a swarm that has its own root again. */
export async function forgetExternalCas(calls: Requests, signal: AbortSignal): Promise<void> {
  await changeCa(calls, () => ({ ExternalCAs: [] }), signal);
}

function changeCa(
  calls: Requests,
  change: (config: Readonly<Record<string, unknown>>) => object,
  signal: AbortSignal,
): Promise<void> {
  const changed = (spec: Readonly<Record<string, unknown>>): object => {
    const config = Object(spec["CAConfig"]);
    return { ...spec, CAConfig: { ...config, ...change(config) } };
  };
  return updateSwarm(calls, "", changed, signal);
}

const swarmSchema = z.object({ RootRotationInProgress: z.boolean().nullish(), TLSInfo: tlsInfo });
const nodeSchema = z.object({ ID: z.string(), Description: z.object({ TLSInfo: tlsInfo }).nullish() });

/**
 * How far a rotation of the root is. First each node gets a certificate from the new root, and then each drops the old root: `lagging` has
 * the ids of the nodes that have yet to take the current one of these steps.
 */
export async function rootProgress(
  calls: Requests,
  signal: AbortSignal,
): Promise<{ readonly isOver: boolean; readonly lagging: readonly string[] }> {
  const [{ RootRotationInProgress, TLSInfo }, nodes] = await Promise.all([
    calls.get("/swarm", swarmSchema, signal),
    calls.list("/nodes", nodeSchema, signal),
  ]);
  const lagging = nodes.flatMap(({ ID, Description }) => {
    const own = Description?.TLSInfo;
    const isSame = own?.CertIssuerPublicKey === TLSInfo?.CertIssuerPublicKey && own?.TrustRoot === TLSInfo?.TrustRoot;
    return isSame ? [] : ID;
  });
  return { isOver: !RootRotationInProgress && lagging.length === 0, lagging };
}
