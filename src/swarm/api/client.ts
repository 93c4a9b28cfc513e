import type { Engine } from "../engine.ts";
import { EngineCalls, type EngineOptions } from "./calls.ts";
import { configsOf } from "./configs.ts";
import { infoSchema, versionSchema } from "./info.ts";
import { type NameNode, nodesOf } from "./nodes.ts";
import { servicesOf } from "./services.ts";
import { storageOf } from "./storage.ts";
import { swarmOf } from "./swarm.ts";
import { tasksOf } from "./tasks.ts";

/**
 * The Engine API of one machine, over streams that the caller provides. Nothing is sent before the first call. Disposal closes
 * all streams and fails pending requests. Errors: see {@link EngineCalls}.
 */
export function openEngine(options: EngineOptions): Engine {
  return openCalls(options).engine;
}

/** Like {@link openEngine}, and also returns the raw calls, for the parts of the API that only a few commands load. */
export function openCalls(
  options: EngineOptions,
  named?: NameNode,
): { readonly engine: Engine; readonly calls: EngineCalls } {
  const calls = new EngineCalls(options);
  const engine: Engine = {
    name: options.name,
    version: (signal) => calls.get("/version", versionSchema, signal),
    info: (signal) => calls.get("/info", infoSchema, signal),
    swarm: swarmOf(calls),
    nodes: nodesOf(calls, named),
    tasks: tasksOf(calls),
    services: servicesOf(calls),
    configs: configsOf(calls),
    storage: storageOf(calls),
    [Symbol.asyncDispose]: () => calls[Symbol.asyncDispose](),
  };
  return { engine, calls };
}
