import type { SwarmNode } from "./engine.ts";

/** The name of a node's machine, as belt's commands take it; the host name of a foreign node. Docker knows only host names and ids. */
export function machineNameOf({ machineName, hostname }: Pick<SwarmNode, "hostname" | "machineName">): string {
  return machineName ?? hostname;
}
