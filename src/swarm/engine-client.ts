import { EngineCalls, type EngineOptions } from "./api/calls.ts";
import { infoSchema, versionSchema } from "./api/info.ts";
import { nodesOf } from "./api/nodes.ts";
import { servicesOf } from "./api/services.ts";
import { storageOf } from "./api/storage.ts";
import { swarmOf } from "./api/swarm.ts";
import { tasksOf } from "./api/tasks.ts";
import type { Engine } from "./engine.ts";

/**
 * The Engine API of one machine, over streams that the caller provides. Nothing is sent before the first call. Disposal closes
 * all streams and fails pending requests. Errors: see {@link EngineCalls}.
 */
export function openEngine(options: EngineOptions): Engine {
  const calls = new EngineCalls(options);
  return {
    name: options.name,
    version: (signal) => calls.get("/version", versionSchema, signal),
    info: (signal) => calls.get("/info", infoSchema, signal),
    swarm: swarmOf(calls),
    nodes: nodesOf(calls),
    tasks: tasksOf(calls),
    services: servicesOf(calls),
    storage: storageOf(calls),
    [Symbol.asyncDispose]: () => calls[Symbol.asyncDispose](),
  };
}
