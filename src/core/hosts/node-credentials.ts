import { X509Certificate } from "node:crypto";
import type { Connection } from "../../ssh/connection.ts";
import { decodedField, mustRunScript } from "./steps/script.ts";
import { findRoot } from "./swarm-state.ts";

/** Reads a node's private key as it is on its disk, locked or not. @throws BeltError `ssh.*` */
export async function readNodeKey(connection: Connection, rootFolder: string, signal: AbortSignal): Promise<string> {
  const args = [`${rootFolder}/swarm/certificates/swarm-node.key`];
  const look = { title: "read the manager's key", text: 'say key "$(base64 -w0 "$1")"', args };
  return decodedField(await mustRunScript(connection, look, signal), "key") ?? "";
}

/**
 * The role in a node's certificate, if that is of this swarm and has expired: the node can then neither start nor renew it.
 *
 * @throws BeltError `ssh.*`
 */
export async function expiredRole(
  connection: Connection,
  { swarmId, nowMs }: { readonly swarmId: string | undefined; readonly nowMs: number },
  signal: AbortSignal,
): Promise<"manager" | "worker" | undefined> {
  const text = `${findRoot}\nsay pem "$(base64 -w0 "$root/swarm/certificates/swarm-node.crt" 2>/dev/null)"`;
  const pem = decodedField(
    await mustRunScript(connection, { title: "read the node's certificate", text }, signal),
    "pem",
  );
  const certificate = parsed(pem ?? "");
  const subject = certificate?.subject.split("\n") ?? [];
  if (!certificate || !subject.includes(`O=${swarmId}`) || Date.parse(certificate.validTo) >= nowMs) return undefined;
  return subject.includes("OU=swarm-manager") ? "manager" : "worker";
}

function parsed(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}

/** Without this file an engine starts outside of any swarm, and leaves its certificates and its Raft log alone. */
const dormantScript = `${findRoot}
systemctl stop docker.socket docker.service
systemctl reset-failed docker.socket docker.service 2>/dev/null
rm -f "$root/swarm/docker-state.json" || exit 1
systemctl start docker.socket
systemctl start docker.service`;

/**
 * Restarts an engine so that it does not load its swarm state. Only such an engine accepts an expired certificate when it is told to
 * start the swarm alone; it then issues itself a new one.
 *
 * @throws BeltError `ssh.*`
 */
export async function restartOutsideSwarm(connection: Connection, signal: AbortSignal): Promise<void> {
  const script = { title: "restart the engine outside of its swarm", text: dormantScript, deadlineMs: 180_000 };
  await mustRunScript(connection, script, signal);
}
