import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import type { Machine, MachineState } from "../provider.ts";
import { formatSize, parseSize } from "../size.ts";
import { containersOf, labelsSchema, recordIn } from "./containers.ts";
import { type OuterEngine, unlessGone } from "./engine.ts";
import { label } from "./labels.ts";
import { loopback } from "./loopback.ts";
import { providerName } from "./options.ts";

/** The region of all machines. */
export const region = "local";

const text = z.string();
/** What a machine's container is labelled with. */
export const machineSchema = z.object({
  ...{ name: text, group: text, image: text, hostKey: text, specHash: text, address: text, subnet: text },
  ports: z.object({ "22/tcp": z.int(), "2376/tcp": z.int() }),
});

/** The engine cannot take a memory limit away, so this one stands for none. */
const noMemoryLimit = 2 ** 50;
const periodMicros = 100_000;

/** A size as the engine's limits. @throws BeltError `usage.invalid` */
export function limitsOf(size: string): object {
  const { memoryBytes = noMemoryLimit, cpus } = parseSize(size);
  const CpuQuota = cpus === undefined ? -1 : Math.round(cpus * periodMicros);
  return { Memory: memoryBytes, MemorySwap: memoryBytes, CpuPeriod: periodMicros, CpuQuota };
}

const containerSchema = z.object({
  Id: text,
  Created: text,
  Config: z.object({ Labels: labelsSchema }),
  State: z.object({ Status: text, ExitCode: z.number() }),
  HostConfig: z.object({ Memory: z.number(), CpuQuota: z.number() }),
  NetworkSettings: z.object({ Networks: z.record(text, z.object({ NetworkID: text })).nullish() }),
});
/** A container as the engine describes it. */
export type Container = z.infer<typeof containerSchema>;

/** The names of the containers that this process is making, which have not started yet. */
export const beingMade = new Set<string>();

/** A container by its id or name. */
export function inspect(engine: OuterEngine, id: string, signal: AbortSignal): Promise<Container | undefined> {
  return unlessGone(engine.get(`/containers/${id}/json`, containerSchema, signal));
}

/** The container of a machine. @throws BeltError `machine.missing` */
export async function containerOf(engine: OuterEngine, { id, name }: Machine, signal: AbortSignal): Promise<Container> {
  const container = await inspect(engine, id, signal);
  if (container) return container;
  throw new BeltError("machine.missing", `${name} no longer exists on Docker`, {
    hint: "List the machines with: belt ls",
  });
}

/** The machines of a cluster. */
export async function listMachines(
  engine: OuterEngine,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const listed = (await containersOf(engine, clusterId, signal)).filter(
    ({ Labels }) => Labels[label.kind] === "machine",
  );
  const containers = await Promise.all(listed.map(({ Id }) => inspect(engine, Id, signal)));
  return containers.flatMap((container) => (container ? [asMachine(container)] : []));
}

/** A container as a machine. @throws BeltError `state.newer` if its labels are not understood. */
export function asMachine(container: Container): Machine {
  const { Id: id, Config, HostConfig, Created } = container;
  const record = recordIn(Config, machineSchema);
  if (!record)
    throw new BeltError(
      "state.newer",
      `this version of beltkit cannot read the labels of container ${id.slice(0, 12)}`,
      {
        hint: "Use the version of beltkit that created the container.",
      },
    );
  const { name, group, image, hostKey, specHash, address, ports } = record;
  const clusterId = Config.Labels[label.cluster] ?? "";
  const { Memory, CpuQuota } = HostConfig;
  const memoryBytes = Memory > 0 && Memory < noMemoryLimit ? Memory : undefined;
  return {
    ...{ id, name, group, clusterId, image, hostKey, specHash, region, provider: providerName, user: "root" },
    clusterName: Config.Labels[label.clusterName] ?? "",
    state: stateOf(container, beingMade.has(`${clusterId} ${name}`)),
    size: formatSize({ memoryBytes, cpus: CpuQuota > 0 ? CpuQuota / periodMicros : undefined }),
    publicAddress: loopback,
    privateAddress: address,
    port: ports["22/tcp"],
    engineEndpoint: { address: loopback, port: ports["2376/tcp"] },
    createdAt: new Date(Created).toISOString(),
  };
}

function stateOf({ State: { Status, ExitCode } }: Container, isBeingMade: boolean): MachineState {
  switch (Status) {
    case "created":
      return isBeingMade ? { kind: "creating" } : { kind: "failed", reason: "its creation was interrupted" };
    case "running":
      return { kind: "running" };
    case "restarting":
      // systemd ends with a signal when the machine reboots.
      return ExitCode === 0 || (ExitCode > 128 && ExitCode < 255)
        ? { kind: "running" }
        : { kind: "failed", reason: `its container keeps exiting with code ${ExitCode}; belt console shows why` };
    case "removing":
    case "dead":
      return { kind: "removing" };
    default:
      return { kind: "stopped" };
  }
}
