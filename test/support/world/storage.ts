import type { World } from "./state.ts";

/** Where the engine keeps a volume. */
export const volumePath = (name: string): string => `/var/lib/docker/volumes/${name}/_data`;

/** A machine's containers, as its engine lists them. */
export function containersOn({ tasks, machines }: World, name: string): readonly object[] {
  const ofTasks = tasks
    .filter(({ on }) => on === name)
    .map(({ service, volumes = [] }, index) => ({
      Id: `${service}-${index}`,
      State: "running",
      Labels: { "com.docker.swarm.service.id": `id-${service}`, "com.docker.swarm.service.name": service },
      Mounts: volumes.map((Name) => ({ Type: "volume", Name, Destination: "/data", RW: true })),
    }));
  return [...ofTasks, ...(machines[name]?.containers ?? [])];
}

/** What the script that asks the kernel for tasks prints. Those of a node that only misses its heartbeats run on. */
export function taskRecordsOn({ swarms }: World, name: string): string {
  const running = Object.values(swarms).flatMap(({ nodes, tasks = [], missed = [] }) =>
    tasks.filter(
      ({ state, isLost, nodeId }) =>
        state === "running" &&
        (!isLost || missed.includes(nodeId)) &&
        nodes.some(({ id, on }) => id === nodeId && on === name),
    ),
  );
  const lines = running.flatMap(({ id, serviceId, sinceMs }) =>
    [
      `"StartedAt":"${new Date(sinceMs).toISOString()}"`,
      `"com.docker.swarm.service.id":"${serviceId}"`,
      `"com.docker.swarm.task.id":"${id}"`,
    ].map((found) => `belt.found=container-of-${id}/config.v2.json:${found}\n`),
  );
  return lines.join("");
}

/** A machine's volumes, as its engine lists them. */
export function volumesOn(world: World, name: string): readonly object[] {
  const ofTasks = mounted(world, name).map((Name) => ({ Name, Driver: "local", Mountpoint: volumePath(Name) }));
  const all = [...ofTasks, ...(world.machines[name]?.volumes ?? [])];
  return [...new Map(all.map((one) => [Object(one).Name, one])).values()];
}

/** What every machine with an engine has. */
const systemPaths = Object.fromEntries(
  ["/", "/sys", "/var/run", "/var/run/docker.sock", "/var/lib/docker", "/var/lib/docker/volumes"].map((path) => [
    path,
    {},
  ]),
);

/** What the script that looks for data reports. */
export function filesOn(world: World, name: string, script: string): Record<string, string> {
  const asked = /^set -- (.*)$/m.exec(script)?.[1]?.split(" ") ?? [];
  const ofTasks = Object.fromEntries(mounted(world, name).map((one) => [volumePath(one), { kiB: 1024 }]));
  const paths: World["machines"][string]["paths"] = { ...systemPaths, ...ofTasks, ...world.machines[name]?.paths };
  const fields = asked.flatMap((path, index) => {
    const { type = "ext4", kiB, disk = "", written = 1_700_000_000, created = 0 } = paths[path] ?? { type: "missing" };
    const content = kiB === undefined ? ["empty", "yes"] : ["kiB", kiB === "slow" ? "" : String(kiB)];
    return [["type", type], ["disk", disk], ["written", String(written)], ["created", String(created)], content].map(
      ([key, value]) => [`${key}${index + 1}`, value],
    );
  });
  return Object.fromEntries(fields);
}

function mounted({ tasks }: World, name: string): readonly string[] {
  return [...new Set(tasks.flatMap(({ on, volumes = [] }) => (on === name ? volumes : [])))];
}
