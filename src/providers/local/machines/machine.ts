import path from "node:path";
import { BeltError } from "../../../util/errors.ts";
import { readTextIfThere } from "../../../util/fs/files.ts";
import { readBytes } from "../../../util/fs/host-files.ts";
import type { Machine, MachineState } from "../../provider.ts";
import { type Cgroups, isOccupied } from "../host/cgroup.ts";
import { isAtWork } from "../host/host.ts";
import { machineFolder } from "../layout.ts";
import type { MachineRecord, Store } from "../store.ts";

/** The name of this provider, on every machine. */
export const providerName = "local";

/** A machine's record, joined with what runs. */
export async function observeMachine(store: Store, cgroups: Cgroups, record: MachineRecord): Promise<Machine> {
  return asMachine(record, await stateOf(store, cgroups, record));
}

/** A record as a machine. One host has one network, so both addresses are the same. */
export function asMachine(record: MachineRecord, state: MachineState): Machine {
  const { id, name, group, clusterId, clusterName, size, region, image, address, hostKey, createdAt, specHash } =
    record;
  return {
    id,
    name,
    group,
    clusterId,
    clusterName,
    size,
    region,
    image,
    hostKey,
    createdAt,
    specHash,
    state,
    provider: providerName,
    publicAddress: address,
    privateAddress: address,
    user: "root",
    port: 22,
  };
}

/** The record of a machine; `undefined` if it is gone, even if another machine now has its name. */
export async function recordOf(store: Store, machine: Machine): Promise<MachineRecord | undefined> {
  const record = await store.readMachine(machine.clusterId, machine.name);
  return record?.id === machine.id ? record : undefined;
}

/** Like {@link recordOf}. @throws BeltError `machine.missing` if it is gone. */
export async function mustRecordOf(store: Store, machine: Machine): Promise<MachineRecord> {
  const record = await recordOf(store, machine);
  if (record) return record;
  throw new BeltError("machine.missing", `${machine.name} no longer exists on this host`, {
    hint: "List the machines with: belt ls",
  });
}

async function stateOf(store: Store, cgroups: Cgroups, record: MachineRecord): Promise<MachineState> {
  if (record.phase === "removing") return { kind: "removing" };
  if (await isOccupied(cgroups, record.id)) return { kind: "running" };
  if (record.phase === "making")
    return (await isAtWork(record.worker))
      ? { kind: "creating" }
      : { kind: "failed", reason: "its creation was interrupted" };
  return await howItEnded(machineFolder(store.root, record));
}

/** A machine that was powered off or killed, or whose host lost power, is stopped; one that could not boot has failed. */
async function howItEnded(folder: string): Promise<MachineState> {
  const code = Number((await readTextIfThere(path.join(folder, "ended"))) ?? "0");
  if (code === 0 || code > 128) return { kind: "stopped" };
  const last =
    (await readConsole(folder))
      .split("\n")
      .filter((line) => line.trim() !== "")
      .at(-1) ?? "no output";
  return { kind: "failed", reason: `systemd-nspawn exited with code ${code}: ${plainText(last)}` };
}

function plainText(line: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: colors begin with the escape character
  return line.replace(/\u001b\[[0-9;]*[A-Za-z]/g, "").trim();
}

/** How much of a console log is read at a time. */
export const tailBytes = 64 * 1024;

/** The last part of the console log in a machine's folder; empty if it was never powered on. */
export async function readConsole(folder: string): Promise<string> {
  const { bytes } = await readBytes(path.join(folder, "console.log"), -tailBytes, tailBytes);
  return plainLines(new TextDecoder().decode(bytes));
}

/** Removes the carriage returns that a console adds for terminals. */
export function plainLines(text: string): string {
  return text.replaceAll("\r", "");
}
