/** The files that services lose when belt stops them: Docker deletes an anonymous volume together with its task. */
import { holdingsOf, isData, keepAnonymous, keepsData, titleOf } from "../../core/data/holdings.ts";
import { inspectFiles } from "../../core/data/local-volumes.ts";
import { usualRoot } from "../../core/hosts/swarm-state.ts";
import { type Finding, warning } from "../../util/finding.ts";
import type { Mounter } from "./survey.ts";
import type { VolumeHost } from "./volume-host.ts";

/** A warning for each anonymous volume with files that these services run with on a machine. Its subject is the service. */
export async function lostByStopping(
  host: VolumeHost,
  stopping: readonly Mounter[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const services = stopping.map(({ service }) => service);
  const inUse = holdingsOf({ ...host, services, mayHaveRun: () => false }).flatMap((holding) => {
    const users = holding.users.filter(
      (user) => user.isRunning && keepsData(user) && services.some(({ id }) => id === user.serviceId),
    );
    return holding.kind === "anonymous" && users.length > 0 ? { ...holding, users } : [];
  });
  // What cannot be inspected counts as data.
  const inspected = await inspectFiles(host.session.connection, inUse, false, signal).catch(() => inUse);
  signal.throwIfAborted();
  return inspected
    .filter((holding) => isData(holding, usualRoot))
    .flatMap((holding) =>
      holding.users.map(({ name }) => {
        const message = `${name} loses the files in its ${titleOf(holding)} on ${host.name} when it stops`;
        return warning("data.destroyed", name, message, keepAnonymous);
      }),
    );
}
