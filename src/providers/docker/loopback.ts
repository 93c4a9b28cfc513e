import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import { answersAt } from "../../util/net/answering.ts";
import { containersOf, recordIn } from "./containers.ts";
import type { OuterEngine } from "./engine.ts";

/** Where belt reaches all that the engine publishes. A container's own address cannot be reached on macOS or Windows. */
export const loopback = "127.0.0.1";

/** Ports on loopback, by the container's own as the engine writes them: `22/tcp`. */
export const bindingsSchema = z.record(z.string(), z.int());
export type Bindings = z.infer<typeof bindingsSchema>;

/** Below the ports that Linux and macOS give to outgoing connections. */
const range = { first: 20_000, count: 12_000 };

/** The ports that this process has given out, which no container may show yet. */
const given = new Set<number>();

/**
 * Finds free ports on loopback. They are chosen here and not by the engine, whose choice changes at each start: an SSH configuration
 * and a docker context stay valid.
 *
 * @param wanted each container port, with the port to prefer for it.
 */
export async function freePorts(
  engine: OuterEngine,
  wanted: readonly (readonly [key: string, preferred?: number | undefined])[],
  signal: AbortSignal,
): Promise<Bindings> {
  const records = (await containersOf(engine, undefined, signal)).map((one) =>
    recordIn(one, z.object({ ports: bindingsSchema })),
  );
  const kept = records.flatMap((record) => Object.entries(record?.ports ?? {})); // also those of machines that are off
  const free = async (key: string, preferred: number | undefined): Promise<number> => {
    const protocol = key.slice(-3);
    for (let tries = 0; tries < 100; tries += 1) {
      const own = tries === 0 ? preferred : undefined;
      const port = own ?? range.first + Math.floor(engine.context.random() * range.count);
      if ((own === undefined && given.has(port)) || kept.some(([other, at]) => at === port && other.endsWith(protocol)))
        continue;
      given.add(port);
      if (protocol === "udp" || !(await answersAt(loopback, port, signal))) return port;
    }
    throw new BeltError(
      "provider.refused",
      `found no free port on ${loopback} between ${range.first} and ${range.first + range.count - 1}`,
      {
        hint: "Stop programs that listen on these ports, then run the command again.",
      },
    );
  };
  return Object.fromEntries(
    await Promise.all(wanted.map(async ([key, preferred]) => [key, await free(key, preferred)])),
  );
}

/** Whether the engine could not start a container because one of its ports is taken, or may not be used. */
export function isPortTaken(message: string): boolean {
  return /already allocated|address already in use|ports are not available|permission denied.*port|bind: /i.test(
    message,
  );
}

/** The parts of a container's configuration that publish these ports. */
export function publishing(ports: Bindings): { readonly ExposedPorts: object; readonly PortBindings: object } {
  const each = (value: (port: number) => object) =>
    Object.fromEntries(Object.entries(ports).map(([key, port]) => [key, value(port)]));
  return {
    ExposedPorts: each(() => ({})),
    PortBindings: each((port) => [{ HostIp: loopback, HostPort: String(port) }]),
  };
}
