import path from "node:path";
import { openCluster } from "../../src/index.ts";

/** As from a cloud's console: the swarm and the journal are told nothing. */
export async function removeAtProvider(cwd: string, cluster: string, name: string): Promise<void> {
  const { signal } = new AbortController();
  await using opened = await openCluster({ name: cluster, cwd: path.resolve(cwd) });
  const provider = await opened.provider();
  const machines = (await provider.list(opened.id, signal)).filter((machine) => machine.name === name);
  const [outcome] = await provider.remove(machines, signal);
  if (outcome?.kind !== "removed") throw new Error(`${name} was not removed`);
}
