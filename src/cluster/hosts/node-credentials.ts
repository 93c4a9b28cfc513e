import type { Connection } from "../../ssh/connection.ts";
import { decodedField, mustRunScript } from "./steps/script.ts";

/** Reads a node's private key as it is on its disk, locked or not. @throws BeltError `ssh.*` */
export async function readNodeKey(connection: Connection, rootFolder: string, signal: AbortSignal): Promise<string> {
  const args = [`${rootFolder}/swarm/certificates/swarm-node.key`];
  const look = { title: "read the manager's key", text: 'say key "$(base64 -w0 "$1")"', args };
  return decodedField(await mustRunScript(connection, look, signal), "key") ?? "";
}
