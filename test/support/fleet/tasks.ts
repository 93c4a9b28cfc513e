import type { Service, Swarm, Task } from "../swarm/state.ts";
import { deployed } from "../swarm/workload.ts";

const replicas = 100;
const servicesInStack = 10;

const someTime = "2026-01-01T00:00:00.123456789Z";
const networkId = "n".repeat(25);

/** A swarm in which so many tasks run, evenly on its workers: `service1` and so on with a hundred each, ten to a stack. */
export function withTasks(swarm: Swarm, tasks: number, nowMs: number): Swarm {
  const workers = swarm.nodes.filter(({ role }) => role === "worker");
  const all = Array.from({ length: tasks }, (_, index) => ({
    on: workers[index % workers.length].hostname,
    service: `service${Math.floor(index / replicas) + 1}`,
  }));
  const services = Array.from({ length: Math.ceil(tasks / replicas) }, (_, index) => [
    `id-service${index + 1}`,
    serviceOf(`service${index + 1}`, `stack${Math.floor(index / servicesInStack) + 1}`),
  ]);
  return deployed(swarm, all, Object.fromEntries(services), nowMs);
}

/** Docker keeps five tasks of a slot by default, including the one that runs. */
const endedInSlot = 4;

/** {@link withTasks}, and the tasks that updates have replaced in their slots on other nodes, the oldest first. */
export function withHistory(before: Swarm, tasks: number, nowMs: number): { swarm: Swarm; history: readonly Task[] } {
  const { taskCount = 0 } = before;
  const swarm = withTasks({ ...before, taskCount: taskCount + endedInSlot * tasks }, tasks, nowMs);
  const history = Array.from(
    { length: endedInSlot * tasks },
    (_, index): Task => ({
      ...swarm.tasks[index % tasks],
      id: `task-${taskCount + index + 1}`,
      nodeId: swarm.tasks[(index + 1 + Math.floor(index / tasks)) % tasks].nodeId,
      desired: "shutdown",
      state: "shutdown",
    }),
  );
  return { swarm, history };
}

function serviceOf(Name: string, stack: string): Service {
  const Labels = { "com.docker.stack.namespace": stack };
  const TaskTemplate = {
    ContainerSpec: { Image: "localhost:1/app:1", Labels, Init: false, DNSConfig: {}, Isolation: "default" },
    Resources: { Limits: {}, Reservations: {} },
    Placement: {},
    Networks: [{ Target: networkId }],
    ForceUpdate: 0,
  };
  return { version: 1, spec: { Name, Labels, Mode: { Replicated: { Replicas: replicas } }, TaskTemplate } };
}

/** What an engine repeats in each task about its overlay network. */
const NetworksAttachments = [
  {
    Network: {
      ID: networkId,
      Version: { Index: 15 },
      CreatedAt: someTime,
      UpdatedAt: someTime,
      Spec: {
        Name: "default",
        Labels: {},
        DriverConfiguration: { Name: "overlay" },
        IPAMOptions: { Driver: { Name: "default" } },
        Scope: "swarm",
      },
      DriverState: { Name: "overlay", Options: { "com.docker.network.driver.overlay.vxlanid_list": "4097" } },
      IPAMOptions: { Driver: { Name: "default" }, Configs: [{ Subnet: "192.168.64.0/18", Gateway: "192.168.64.1" }] },
    },
    Addresses: ["192.168.100.100/18"],
  },
];

/** A simulated task with the other fields of a real one on an overlay network, which make it about 1,360 bytes long. */
export function withTaskDetails(task) {
  const { Status } = task;
  const ContainerStatus = Status.ContainerStatus && {
    ContainerID: Status.ContainerStatus.ContainerID.padEnd(64, "x"),
    PID: 12345,
    ExitCode: 0,
  };
  return {
    ...task,
    Version: { Index: 123456 },
    UpdatedAt: Status.Timestamp,
    Labels: {},
    Status: { ...Status, Message: "started", ContainerStatus, PortStatus: {} },
    NetworksAttachments,
    Volumes: null,
  };
}
