import { z } from "zod";
import { BeltError, messageOf } from "../../util/errors.ts";
import type { ConsoleLog, Machine, PowerControl, Problem, ResizeControl } from "../provider.ts";
import { parseSize } from "../size.ts";
import { outputOf } from "./containers.ts";
import type { OuterEngine } from "./engine.ts";
import { isPortTaken, loopback } from "./loopback.ts";
import { containerOf, limitsOf } from "./machine.ts";
import { type ClusterNetwork, endpointAt } from "./network.ts";
import { aliasesOf } from "./ports.ts";

/** Switches machines. `networkOf` makes a cluster's network again if it was pruned while they were off. */
export function openPower(
  engine: OuterEngine,
  networkOf: (machine: Machine, signal: AbortSignal) => Promise<ClusterNetwork>,
): PowerControl {
  const start: PowerControl["start"] = async (machine, signal) => {
    const { Id, State, NetworkSettings } = await containerOf(engine, machine, signal);
    if (State.Status === "paused") return await engine.post(`/containers/${Id}/unpause`, undefined, signal);
    const network = await networkOf(machine, signal);
    const former = NetworkSettings.Networks?.[network.name];
    if (former?.NetworkID !== network.id) {
      if (former) await engine.post(`/networks/${network.name}/disconnect`, { Container: Id, Force: true }, signal);
      const EndpointConfig = endpointAt(machine.privateAddress ?? "", aliasesOf(machine.group));
      await engine.post(`/networks/${network.name}/connect`, { Container: Id, EndpointConfig }, signal);
    }
    await engine.post(`/containers/${Id}/start`, undefined, signal).catch((cause: unknown) => {
      if (!isPortTaken(messageOf(cause))) throw cause;
      throw new BeltError("provider.refused", `${machine.name} cannot start: ${messageOf(cause)}`, {
        hint: `The machine needs ports ${machine.port} and ${machine.engineEndpoint?.port} on ${loopback}. Stop the program that uses them, then run: belt start ${machine.name}`,
        cause,
      });
    });
  };
  const stop: PowerControl["stop"] = async (machine, signal) => {
    const { Id } = await containerOf(engine, machine, signal);
    await engine.post(`/containers/${Id}/stop`, undefined, signal);
  };
  const restart: PowerControl["restart"] = async (machine, signal) => {
    await stop(machine, signal);
    await start(machine, signal);
  };
  return { start, stop, restart };
}

const statsSchema = z.object({
  memory_stats: z.object({ stats: z.object({ anon: z.number(), total_rss: z.number() }).partial().nullish() }),
});

/** A size is a container's limits, which change while it runs. */
export function openResize(engine: OuterEngine): ResizeControl {
  // The kernel would kill processes to get below the limit.
  const check = async ({ id, name }: Machine, size: string, signal: AbortSignal): Promise<Problem | undefined> => {
    const { stats } = (await engine.get(`/containers/${id}/stats?stream=0&one-shot=1`, statsSchema, signal))
      .memory_stats;
    if ((stats?.anon ?? stats?.total_rss ?? 0) < (parseSize(size).memoryBytes ?? Number.POSITIVE_INFINITY))
      return undefined;
    return {
      message: `${name} currently uses more memory than ${size} allows`,
      hint: "Stop some of the machine's containers first, or choose a larger size.",
    };
  };
  return {
    restarts: false,
    check,
    resize: async (machine, size, signal) => {
      const { Id } = await containerOf(engine, machine, signal);
      const problem = await check(machine, size, signal);
      if (problem) throw new BeltError("provider.refused", problem.message, { hint: problem.hint, retryable: true });
      await engine.post(`/containers/${Id}/update`, limitsOf(size), signal);
    },
  };
}

/** A machine's console is its container's terminal. */
export function openConsole(engine: OuterEngine): ConsoleLog {
  return {
    read: async ({ id }, signal) => (await Array.fromAsync(outputOf(engine, { id, follow: false }, signal))).join(""),
    async *follow({ id }, signal) {
      try {
        yield* outputOf(engine, { id, follow: true }, signal);
      } catch (error) {
        if (!signal.aborted) throw error;
      }
    },
  };
}
