import type { EngineContext } from "../../core/context.ts";
import { endRedirection, redirectManagers } from "../../core/hosts/redirect-managers.ts";
import { hasSecondEngine, removeSecondEngine, startSecondEngine } from "../../core/hosts/second-engine.ts";
import { until } from "../../core/run/node-wait.ts";
import type { Session } from "../../core/sessions.ts";
import type { Engine, ManagerAddresses } from "../../swarm/engine.ts";
import { hostAndPort, managementPort } from "../../swarm/ports.ts";
import { untilCertified } from "../membership/change-nodes.ts";
import { setRole } from "../membership/set-role.ts";

/** The port at which the second engine is a manager for a moment. */
const secondPort = 12_377;

/** A manager that was started alone, and where it is now. */
export interface Moved {
  readonly session: Session;
  readonly rootFolder: string;
  readonly addresses: ManagerAddresses;
  /** The address that it had before. */
  readonly former: string;
}

/**
 * Makes the only manager of a swarm known at its present address. Raft keeps the address that a member joined with, and managers
 * that join later would look for it there. So it has to join once more, which takes a second manager: another engine on the same
 * machine, for some seconds. An interrupted renewal is continued.
 *
 * @throws BeltError `timeout`, naming what it waited for; `ssh.*`, `engine.*`
 */
export async function renewAddress(context: EngineContext, moved: Moved, signal: AbortSignal): Promise<void> {
  const { session, rootFolder, addresses, former } = moved;
  const { connection, engine, machine } = session;
  const own = (await engine.info(signal)).swarm.nodeId;
  const wait = (what: string, isSo: (inner: AbortSignal) => Promise<boolean>): Promise<void> =>
    until(context, `${machine.name}: ${what}`, signal, isSo);
  if (!(await hasSecondEngine(connection, rootFolder, signal))) {
    await wait("the restored manager did not become the swarm's leader", (inner) => isReachable(engine, own, inner));
    if (!(await isElsewhere(engine, own, addresses, signal))) return;
  }
  const redirection = { former: [former], to: addresses.advertiseAddress };
  await redirectManagers(connection, redirection, signal);
  await using second = await startSecondEngine(connection, { rootFolder, clock: context.deps.clock }, signal);
  const secondId = await joinSecond(engine, second, addresses, signal);
  await wait("the temporary second engine did not become a manager", async (inner) => {
    if (await isReachable(second, secondId, inner)) return true;
    // An interrupted renewal may have demoted it already.
    if ((await engine.info(inner)).swarm.isManager) await setRole(engine, secondId, "manager", inner);
    return false;
  });
  // Workers find the second one at the usual port until the first is back.
  await redirectManagers(connection, { ...redirection, arriving: secondPort }, signal);
  if (await isElsewhere(second, own, addresses, signal)) {
    await setRole(second, own, "worker", signal);
    await wait("the restored manager was not demoted to rejoin at its new address", async (inner) => {
      const { swarm } = await engine.info(inner);
      return !swarm.isManager && (await second.nodes.get(own, inner))?.manager === undefined;
    });
  }
  // Promoted earlier, its engine would pause for half a minute, in which the swarm gives up its workers.
  if ((await second.nodes.get(own, signal))?.role === "worker")
    await untilCertified(context, { machine, name: machine.name }, signal);
  await setRole(second, own, "manager", signal);
  await wait("the node did not become a manager again at its new address", (inner) => isReachable(engine, own, inner));
  await endRedirection(connection, signal);
  await setRole(engine, secondId, "worker", signal);
  await wait(
    "the temporary second engine was not demoted",
    async (inner) => !(await second.info(inner)).swarm.isManager,
  );
  await second.swarm.leave(true, signal);
  await wait("the temporary second engine could not be removed from the node list", async (inner) => {
    await engine.nodes.remove(secondId, true, inner);
    return true;
  });
  await removeSecondEngine(connection, rootFolder, signal);
}

/** Whether a member of Raft is known at another address than this. A manager that is only about to join is at none. */
async function isElsewhere(
  engine: Engine,
  id: string,
  { advertiseAddress }: ManagerAddresses,
  signal: AbortSignal,
): Promise<boolean> {
  const node = await engine.nodes.get(id, signal);
  return node?.manager !== undefined && node.manager.address !== hostAndPort(advertiseAddress, managementPort);
}

async function joinSecond(
  engine: Engine,
  second: Engine,
  { advertiseAddress, dataPathAddress }: ManagerAddresses,
  signal: AbortSignal,
): Promise<string> {
  const at = hostAndPort(advertiseAddress, secondPort);
  const { swarm } = await second.info(signal);
  if (swarm.state === "inactive") {
    const { managerToken: token } = await engine.swarm.inspect(signal);
    const managers = [hostAndPort(advertiseAddress, managementPort)];
    const request = { advertiseAddress: at, listenAddress: at, dataPathAddress, managers, token };
    await second.swarm.join({ ...request, availability: "drain" }, signal);
  }
  return (await second.info(signal)).swarm.nodeId;
}

async function isReachable(engine: Engine, id: string, signal: AbortSignal): Promise<boolean> {
  const { swarm } = await engine.info(signal);
  if (!swarm.isManager) return false;
  return (await engine.nodes.get(id, signal))?.manager?.reachability === "reachable";
}
