import path from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { fetchNode } from "../../release/binary/fetch-node.ts";

/** The oldest Node.js that the package allows. */
export const oldestNode = `${manifest.engines.node.replace(">=", "")}.0.0`;

/** Fetches a Node.js for this host into a new folder, and resolves with its program. */
export async function fetchNodeForHere(version: string, folder: string): Promise<string> {
  const here = `${process.platform}-${process.arch}`;
  await fetchNode(here, folder, version);
  return path.join(folder, "bin/node");
}
