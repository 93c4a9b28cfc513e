import { despiteConflicts } from "./conflict.ts";
import type { Engine, ManagerApi } from "./engine.ts";

type Labels = Readonly<Record<string, string>>;

/** Takes beltkit's labels off the nodes of a swarm that keeps running without beltkit. Labels that the user chose stay. */
export async function unlabelNodes({ nodes }: Pick<Engine, "nodes">, signal: AbortSignal): Promise<void> {
  for (const { id } of await nodes.list(signal))
    await despiteConflicts(async () => {
      const now = await nodes.get(id, signal);
      if (now && hasOwn(now.labels)) await nodes.update(now, { labels: withoutOwn(now.labels) }, signal);
    });
}

/** Takes them off the swarm itself, with the lock: nobody may hold that any more. */
export async function unlabelSwarm({ swarm }: Pick<ManagerApi, "swarm">, signal: AbortSignal): Promise<void> {
  await despiteConflicts(async () => {
    const { labels, version } = await swarm.inspect(signal);
    if (hasOwn(labels)) await swarm.setLabels(withoutOwn(labels), version, signal);
  });
}

const isOwn = (key: string): boolean => key.startsWith("belt.");

function hasOwn(labels: Labels): boolean {
  return Object.keys(labels).some(isOwn);
}

function withoutOwn(labels: Labels): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => !isOwn(key)));
}
