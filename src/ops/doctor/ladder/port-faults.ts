import type { HostPorts } from "../../../core/hosts/inspect/port-holders.ts";
import { freeingAdvice, type TakenPort, takenPorts, takenText } from "../../../core/hosts/inspect/taken-ports.ts";
import type { MachineView, Observed } from "../../../core/observe/observed.ts";
import { type Finding, warning } from "../../../util/finding.ts";
import { byHand, fault, inNoSwarm } from "./fault.ts";
import type { Diagnosing } from "./symptoms.ts";

/** The taken ports of an observed machine, in the role that it has now. Pure. */
export function takenOn(
  { spec, journal }: Pick<Diagnosing, "journal" | "spec">,
  { swarm }: Observed,
  { machine, node, role }: MachineView,
  ports: HostPorts | undefined,
): readonly TakenPort[] {
  if (!machine) return [];
  const dataPathPort = swarm?.dataPathPort ?? journal.state.dataPathPort ?? spec.swarm.dataPathPort;
  const address = { private: machine.privateAddress, public: machine.publicAddress }[spec.swarm.advertise];
  return takenPorts(ports, { machine, engineSpec: spec.engine, role: node?.role ?? role, dataPathPort, address });
}

/** A machine's fault, with taken ports as its cause if they explain it; or the fault of a node that is ready without them. Pure. */
export function portFault(
  { name, node }: MachineView,
  all: readonly TakenPort[],
  found?: Finding,
): Finding | undefined {
  const taken = all.filter(({ use }) => use !== "ingress");
  const isFor = (wanted: TakenPort["use"]): boolean => taken.some(({ use }) => use === wanted);
  const why = (needsRestart: boolean) => ({
    cause: takenText(taken),
    ...byHand(freeingAdvice(name, taken, needsRestart)),
  });
  if (taken.length === 0) return found;
  if (!found || found.code === "membership.no-gossip")
    return node?.status === "ready" && isFor("overlay")
      ? fault("membership.port-taken", [name], `${name} is ready, but cannot use overlay networks`, why(true))
      : found;
  if (found.code === "engine.stopped" && isFor("api"))
    return fault(found.code, [name], `the engine on ${name} does not run`, why(false));
  if (found.code !== "membership.inactive") return found;
  const { measured = "", cause, byUp } = found;
  // The watcher knows a machine that has left by its cause.
  if (cause === inNoSwarm && byUp)
    return { ...fault(found.code, [name], `${name} cannot join the swarm`, why(false)), cause };
  return isFor("management") && measured.includes("address already in use")
    ? fault(found.code, [name], measured, why(false))
    : found;
}

/** Only a warning: an ingress network that was created again has another id. Pure. */
export function ingressWarnings(name: string, all: readonly TakenPort[]): readonly Finding[] {
  const taken = all.filter(({ use }) => use === "ingress");
  if (taken.length === 0) return [];
  return [warning("host.port-taken", [name], `${name}: ${takenText(taken)}`, freeingAdvice(name, taken, true))];
}
