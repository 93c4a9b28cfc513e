import { answerDeadlineMs, type LiveCluster } from "../../core/context.ts";
import { type HostPorts, portLines, portsIn } from "../../core/hosts/inspect/port-holders.ts";
import {
  bindAgain,
  freeingAdvice,
  keepsGossipPort,
  lacksGossip,
  type PortNeeds,
  takenPorts,
  takenText,
} from "../../core/hosts/inspect/taken-ports.ts";
import { dataPathPortOf } from "../../core/hosts/run-steps.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { findRoot } from "../../core/hosts/swarm-state.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import { gossipPort } from "../../swarm/ports.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";

/** How long after it is ready a node may take to listen for gossip, in milliseconds. */
const listenMs = 15_000;

const script = { title: "see who has the swarm's ports", text: `${findRoot}\n${portLines}`, readOnly: true };

/** Asks a host who has the swarm's ports. @throws BeltError `ssh.*` */
export async function readPorts(
  connection: Session["connection"],
  signal: AbortSignal,
): Promise<HostPorts | undefined> {
  return portsIn(await mustRunScript(connection, script, signal));
}

/** Why a node that the managers list as ready cannot use overlay networks; `undefined` if it has its ports. @throws BeltError `ssh.*` */
export async function portError(
  { deps, sessions }: LiveCluster,
  needs: PortNeeds,
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  const { name } = needs.machine;
  const connection = await sessions.connect(needs.machine, answerDeadlineMs, signal);
  const what = `the engine on ${name} does not listen on ${gossipPort}/tcp, which overlay networks need`;
  const wait = { ms: Math.max(listenMs, connection.patienceMs ?? 0), everyMs: 500, what };
  const seen = await poll(deps, wait, signal, async () => {
    const ports = await readPorts(connection, signal);
    const taken = takenPorts(ports, needs).filter(({ use }) => use === "overlay");
    return (taken.length > 0 || ports?.blocksItself || !lacksGossip(ports)) && { taken, ports };
  });
  if (!seen)
    return new BeltError("host.unfit", what, {
      hint: `An engine opens that port only when it starts: ${bindAgain(name)}`,
    });
  const { taken, ports } = seen;
  if (ports?.blocksItself)
    return new BeltError("host.unfit", `the engine on ${name} ${keepsGossipPort}, so it cannot use overlay networks`, {
      hint: `Only a restart frees the port: ${bindAgain(name)}`,
    });
  if (taken.length === 0) return undefined;
  return new BeltError("host.unfit", `${name}: ${takenText(taken)}`, { hint: freeingAdvice(name, taken, true) });
}

/** {@link portError} for a manager. */
export async function managerPortError(
  context: LiveCluster,
  machine: Machine,
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  const needs = {
    machine,
    engineSpec: context.spec.engine,
    role: "manager",
    dataPathPort: dataPathPortOf(context),
  } as const;
  return await portError(context, needs, signal);
}
