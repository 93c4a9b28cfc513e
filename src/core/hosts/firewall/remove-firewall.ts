import type { Connection } from "../../../ssh/connection.ts";
import { mustRunScript } from "../steps/script.ts";
import { removalScript } from "./scripts.ts";

/**
 * Removes beltkit's firewall from a host: tables, unit, files. The nft package stays. A host without the firewall is not changed.
 *
 * @throws BeltError `ssh.*`
 */
export async function removeFirewall(connection: Connection, signal: AbortSignal): Promise<void> {
  await mustRunScript(connection, { title: "take the firewall away", text: removalScript }, signal);
}
