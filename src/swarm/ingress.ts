import { z } from "zod";
import { isBeltError } from "../util/errors.ts";
import type { Requests } from "./api/calls.ts";
import { listNetworks, listServices } from "./stacks/live.ts";
import { isOnNetwork } from "./tasks/addresses.ts";

type Network = Awaited<ReturnType<typeof listNetworks>>[number];

/** The ingress network as one node has it. */
export interface LocalIngress {
  /** A worker outside of the network does not know it, and a manager shows it without the endpoint that each member has. */
  readonly hasEndpoint: boolean;
  /** The addresses of the members that it knows from gossip, with its own. */
  readonly peers: readonly string[];
}

/** The swarm's ingress network, whatever its name; `undefined` if it was removed. Ask a manager. */
export async function findIngress(calls: Requests, signal: AbortSignal): Promise<Network | undefined> {
  return (await listNetworks(calls, signal)).find(({ settings }) => settings["Ingress"]);
}

/** Whether a service publishes a port on the routing mesh. Ask a manager. */
export async function isMeshUsed(calls: Requests, ingress: Network, signal: AbortSignal): Promise<boolean> {
  return (await listServices(calls, {}, signal)).some(({ spec }) => isOnNetwork(spec, ingress.settings));
}

/** What it means that these nodes lack the ingress network. */
export function outsideMesh(names: string): string {
  return `the ingress network is missing on ${names}, so the routing mesh's ports do not answer there`;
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
