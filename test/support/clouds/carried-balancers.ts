import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { isLoopback } from "../../../src/util/net/loopback.ts";
import type { SeenBalancer } from "./resources.ts";

/** What the balancers of a fake cloud forward to. */
export interface Balanced {
  /** The balancers as they are now, each with an IPv4 address if it has any. */
  balancers(): readonly SeenBalancer[];
  /** Where this host reaches a machine, by its name. */
  addressOf(machine: string): string | undefined;
}

/** Real listeners at the addresses of a fake cloud's balancers. */
export interface CarriedBalancers extends Disposable {
  /** Opens and closes listeners to match the cloud. Rejects for a balancer whose address is not on loopback. */
  follow(): Promise<void>;
  /** The machines that have sent something back through a balancer. */
  readonly answering: ReadonlySet<string>;
}

/** Each connection goes to the next of the targets that are registered at that moment. Nothing checks their health. */
export function carryBalancers(cloud: Balanced): CarriedBalancers {
  const listeners = new Map<string, Server>();
  const answering = new Set<string>();
  let turn = 0;

  const forward = (client: Socket, id: string, port: number): void => {
    const { targets = [], ports = [] } = cloud.balancers().find((one) => one.id === id) ?? {};
    const target = targets[turn++ % targets.length] ?? "";
    const [host, to] = [cloud.addressOf(target), ports.find((one) => one.port === port)?.to];
    if (host === undefined || to === undefined) return void client.destroy();
    const server = connect({ host, port: to });
    pipeline(client, server, client, () => {});
    server.once("data", () => answering.add(target));
  };

  return {
    answering,
    follow: async () => {
      const wanted = new Set<string>();
      for (const { id, address, ports } of cloud.balancers()) {
        if (address === undefined) continue;
        if (!isLoopback(address)) throw new Error(`the balancer's address ${address} is not on loopback`);
        for (const { port } of ports) {
          const key = `${id} ${address}:${port}`;
          wanted.add(key);
          if (listeners.has(key)) continue;
          const listener = createServer((client) => forward(client, id, port)).listen(port, address);
          await once(listener, "listening");
          listeners.set(key, listener);
        }
      }
      for (const [key, listener] of listeners) {
        if (wanted.has(key)) continue;
        listener.close();
        listeners.delete(key);
      }
    },
    [Symbol.dispose]: () => {
      for (const listener of listeners.values()) listener.close();
    },
  };
}
