import { gunzipSync } from "node:zlib";
import type { ExecOptions, ExecResult } from "../../../src/ssh/connection.ts";
import { swarmArchive } from "../sealed-backup.ts";
import { changeWorld, readWorld, type SwarmCopy, type World, type WorldMachine } from "./state.ts";

const done: ExecResult = { code: 0, stdout: "", stderr: "" };

/** Copies the state of a manager on its own disk. */
export function makeCopy(folder: string, name: string): ExecResult {
  changeMachine(folder, name, () => ({ hasCopy: true }));
  return done;
}

/** Sends the state of a manager, and removes the copy of it there. */
export function sendCopy(folder: string, name: string, { onStdout }: ExecOptions): ExecResult {
  const { machines, swarms } = readWorld(folder);
  const { local, swarmId = "" } = machines[name] ?? {};
  const swarm = swarms[swarmId];
  if (!local?.isManager || !swarm) return { ...done, code: 1 };
  const copy: SwarmCopy = { nodeId: local.nodeId, swarmId, swarm };
  changeMachine(folder, name, () => ({ hasCopy: false }));
  onStdout?.(swarmArchive(JSON.stringify(copy)));
  return done;
}

/** Puts the copy that was sent to a machine in its place, with the time that it was made at. */
export function placeCopy(folder: string, name: string, at: string): ExecResult {
  changeMachine(folder, name, ({ upload = "" }) => {
    const [, content = ""] = gunzipSync(Buffer.from(upload, "base64")).toString().split("\n");
    return { restored: { at, copy: JSON.parse(content) } };
  });
  return done;
}

/** Changes what is on one machine. */
export function changeMachine(
  folder: string,
  name: string,
  change: (machine: WorldMachine) => Partial<WorldMachine>,
): void {
  changeWorld(folder, ({ machines }) => {
    const own = machines[name];
    return own ? { machines: { ...machines, [name]: { ...own, ...change(own) } } } : {};
  });
}

/**
 * The world once an engine outside of any swarm has read the state that was put in its place, as it does to start alone. It tells the
 * swarm its own host name, which may be another than that of the machine that the copy is from.
 */
export function awoken({ machines, swarms }: World, name: string): Partial<World> {
  const own = machines[name];
  if (!own?.restored || own.swarmId !== undefined) return {};
  const { nodeId, swarmId, swarm } = own.restored.copy;
  const nodeAddress = own.machine.privateAddress ?? "";
  const local = { state: "active", nodeId, nodeAddress, isManager: true, error: "", swarmId, managers: [] } as const;
  const nodes = swarm.nodes.map((node) =>
    node.id === nodeId ? { ...node, hostname: own.hostname ?? name, on: name } : node,
  );
  const restored = { ...swarm, nodes };
  return { machines: { ...machines, [name]: { ...own, local, swarmId } }, swarms: { ...swarms, [swarmId]: restored } };
}
