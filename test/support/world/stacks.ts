import { writeFile } from "node:fs/promises";
import path from "node:path";
import type { StackFiles, StackOptions } from "../../../src/ops/stacks/types.ts";
import { parseRange } from "../../../src/util/ranges/ranges.ts";
import { accepting, type InWorld } from "../in-world.ts";
import { volumePath } from "./storage.ts";

const signal = new AbortController().signal;

/** Stacks in a world. The test file must call `convertInRealTime`. */
export function stacksIn(world: InWorld) {
  const swarm = () => Object.values(world.world().swarms)[0];
  return {
    write: async (name: string, text: string, variables: readonly string[] = []): Promise<StackFiles> => {
      await writeFile(path.join(world.folder, "stack.yml"), text);
      await writeFile(path.join(world.folder, "stack.env"), variables.join("\n"));
      return { name, files: ["stack.yml"], envFiles: ["stack.env"] };
    },
    warnings: async (stack: StackFiles) => (await world.with(({ stacks }) => stacks.diff(stack, signal))).warnings,
    deploy: (stack: StackFiles, options: StackOptions = {}) =>
      world.with(({ stacks }) => stacks.deploy(stack, options, signal)),
    /** Runs the `belt swarm activate` that a message names. */
    activate: (message: string) => {
      const names = parseRange(/belt swarm activate '?([\w:[\]]+)/.exec(message)?.[1] ?? "");
      return world.with((cluster) =>
        cluster.nodes.change(names, { ...accepting, change: { kind: "activate" } }, signal),
      );
    },
    /** Does what engines do for running tasks: makes each volume that its node lacks, never changes one, and puts 2 MiB into it. */
    fillVolumes: () =>
      world.change(({ machines }) => {
        const { services = {}, tasks = [], nodes } = swarm();
        const changed = { ...machines };
        for (const { serviceId, nodeId } of tasks.filter(({ state }) => state === "running")) {
          const name = nodes.find(({ id }) => id === nodeId)?.on ?? "";
          const mounts = Object(services[serviceId].spec["TaskTemplate"]).ContainerSpec.Mounts ?? [];
          for (const { Type, Source: Name, VolumeOptions: { Labels, DriverConfig } = Object() } of mounts) {
            const { volumes = [], paths } = changed[name];
            if (Type !== "volume" || volumes.some((one) => Object(one).Name === Name)) continue;
            const { Name: driver, Options } = DriverConfig ?? {};
            const volume = { Name, Driver: driver || "local", Options, Labels, Mountpoint: volumePath(Name) };
            const filled = { ...paths, [volumePath(Name)]: { kiB: 2048 } };
            changed[name] = { ...changed[name], volumes: [...volumes, volume], paths: filled };
          }
        }
        return { machines: changed };
      }),
    /** A service's spec in the swarm. */
    spec: (service: string) => Object(swarm().services?.[`id-${service}`]?.spec),
    /** The ids of all that deploys have put into the swarm. */
    stored: () => {
      const { services, networks, secrets, configs = {} } = swarm();
      const revisions = Object.keys(configs).filter(
        (id) => "com.docker.stack.namespace" in Object(configs[id].spec["Labels"]),
      );
      return [...Object.keys({ ...services, ...networks, ...secrets }), ...revisions];
    },
    /** The nodes of each service's running tasks. */
    running: (): Record<string, string[]> => {
      const { services = {}, tasks = [], nodes } = swarm();
      const on = (id: string) =>
        tasks
          .filter(({ serviceId, state }) => serviceId === id && state === "running")
          .map(({ nodeId }) => nodes.find((node) => node.id === nodeId)?.on);
      return Object.fromEntries(Object.entries(services).map(([id, { spec }]) => [spec["Name"], on(id)]));
    },
  };
}
