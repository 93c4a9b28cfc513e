import { z } from "zod";
import { isBeltError } from "../util/errors.ts";
import type { Requests } from "./api/calls.ts";
import { listNetworks } from "./stacks/live.ts";

/** The ingress network as one node has it. */
export interface LocalIngress {
  /** A worker outside of the network does not know it, and a manager shows it without the endpoint that each member has. */
  readonly hasEndpoint: boolean;
  /** The addresses of the members that it knows from gossip, with its own. */
  readonly peers: readonly string[];
}

/** The swarm's ingress network, whatever its name; `undefined` if it was removed. Ask a manager. */
export async function findIngress(
  calls: Requests,
  signal: AbortSignal,
): Promise<Awaited<ReturnType<typeof listNetworks>>[number] | undefined> {
  return (await listNetworks(calls, signal)).find(({ settings }) => settings["Ingress"]);
}

/** Asks a node about its part in the ingress network with this id. @throws BeltError `engine.*`, `ssh.*` */
export async function localIngress(calls: Requests, id: string, signal: AbortSignal): Promise<LocalIngress> {
  try {
    const { Containers, Peers } = await calls.get(`/networks/${encodeURIComponent(id)}`, networkSchema, signal);
    return { hasEndpoint: Object.keys(Containers ?? {}).length > 0, peers: Peers?.map(({ IP }) => IP) ?? [] };
  } catch (error) {
    if (isBeltError(error, "engine.missing")) return { hasEndpoint: false, peers: [] };
    throw error;
  }
}

const networkSchema = z.object({
  Containers: z.record(z.string(), z.unknown()).nullish(),
  Peers: z.array(z.object({ IP: z.string() })).nullish(),
});
