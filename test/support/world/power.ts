import type { Machine, PowerControl } from "../../../src/providers/provider.ts";
import { engineStopped } from "../swarm/endings.ts";
import { returned } from "../swarm/raft.ts";
import { mustHave } from "./host.ts";
import { changeWorld, type World } from "./state.ts";

/** Power as with clouds that give a machine another public address at each start, and none while it is off. */
export function powerIn(folder: string): PowerControl {
  const act = (entry: string, change: (machine: Machine, world: World) => Machine) => async (machine: Machine) =>
    changeWorld(folder, (world) => {
      const own = mustHave(world.machines, machine.name);
      const now = change(own.machine, world);
      const off = entry === "start" ? world : engineStopped(world, machine.name);
      const back = now.state.kind === "running" ? returned(off, machine.name) : off;
      const { machines } = back;
      return {
        ...back,
        machines: {
          ...machines,
          [machine.name]: { ...mustHave(machines, machine.name), machine: now, isSilent: false, interfaceAtMs: 0 },
        },
        ledger: [...world.ledger, `${entry} ${machine.name}`],
      };
    });
  return {
    start: act("start", started),
    stop: act("stop", (machine) => ({ ...machine, state: { kind: "stopped" }, publicAddress: undefined })),
    restart: act("restart", started),
  };
}

/** A machine after its start, at an address that none had before. */
export function started(machine: Machine, { ledger }: Pick<World, "ledger">): Machine {
  return {
    ...machine,
    state: { kind: "running" },
    publicAddress: `198.18.${1 + (ledger.length >> 8)}.${ledger.length % 256}`,
  };
}
