import { z } from "zod";
import type { Requests } from "../../swarm/api/calls.ts";
import { publishedPorts } from "../../swarm/api/task-details.ts";
import type { TaskPort } from "../../swarm/tasks/evidence.ts";
import type { NamedTask } from "./select.ts";

const endpointSchema = z.object({ ID: z.string(), Endpoint: z.object({ Ports: publishedPorts }).nullish() });

/** The ports at which these tasks are reached, by task id: those of their services in the routing mesh, then their own. */
export async function portsOf(
  calls: Requests,
  tasks: readonly NamedTask[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, readonly TaskPort[]>> {
  const running = tasks.filter(({ state }) => state === "running");
  const usesMesh = running.some(({ service }) => service.meshPorts);
  const services = usesMesh ? await calls.list("/services", endpointSchema, signal) : [];
  const inMesh = new Map(
    services.map(({ ID, Endpoint }) => [ID, Endpoint?.Ports.filter(({ mode }) => mode === "ingress")]),
  );
  return new Map(running.map(({ id, serviceId, ports = [] }) => [id, [...(inMesh.get(serviceId) ?? []), ...ports]]));
}
