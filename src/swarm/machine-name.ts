import type { HostName, MachineName } from "../util/names.ts";
import type { SwarmNode, SwarmService } from "./engine.ts";

/** The name of a node's machine, as belt's commands take it; the host name of a foreign node. Docker knows only host names and ids. */
export function machineNameOf({ machineName, hostname }: Pick<SwarmNode, "hostname" | "machineName">): MachineName {
  return machineName ?? String(hostname);
}

/** The host name of a machine's node. One that has none yet gets its own name, as the machines of providers do. */
export function hostNameOf(
  name: MachineName,
  nodes: readonly Pick<SwarmNode, "hostname" | "machineName">[] = [],
): HostName {
  return nodes.find((node) => machineNameOf(node) === name)?.hostname ?? String(name);
}

/** The machines with the data that a service waits for. */
export function awaitedMachines({ waitsFor = [], waitsForMachines }: SwarmService): readonly MachineName[] {
  return waitsForMachines ?? waitsFor.map(String);
}
