import { expect, it } from "vitest";
import { isAbandoned } from "../../../src/ops/tasks/run.ts";
import { runSpec } from "../../../src/ops/tasks/run-spec.ts";
import { usageOf } from "../../../src/ops/tasks/stats.ts";

const kept = { Image: "app:1", Secrets: [{ SecretID: "s" }], Configs: [{ ConfigID: "c" }], Mounts: [{ Source: "v" }] };
const labels = { "com.docker.stack.namespace": "shop", "traefik.enable": "true", "belt.data": "disposable" };
const service = {
  Name: "shop_web",
  Labels: labels,
  Mode: { Global: {} },
  EndpointSpec: { Ports: [{ PublishedPort: 80 }] },
  TaskTemplate: {
    ContainerSpec: { ...kept, Command: ["/init"], Args: ["serve"], Env: ["A=1", "B=2"], Labels: labels, TTY: true },
    Placement: { Constraints: ["node.role==worker"] },
    Networks: [{ Target: "back", Aliases: ["web"] }],
    RestartPolicy: { Condition: "any" },
  },
};
const own = { name: "belt-run-x", owner: "me" };

it("a run is like its service, without what brings traffic or a restart", () => {
  const spec = runSpec(service, own, { argv: ["migrate"], env: { A: "3" } });
  expect(spec).toMatchObject({
    Labels: { "belt.run": "me", "belt.data": "disposable" },
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: {
      ContainerSpec: { ...kept, Command: ["/init"], Args: ["migrate"], Env: ["B=2", "A=3"], TTY: false },
      Placement: service.TaskTemplate.Placement,
      Networks: [{ Target: "back" }],
      RestartPolicy: { Condition: "none" },
    },
  });
  expect(spec.TaskTemplate.ContainerSpec.Healthcheck).toEqual({ Test: ["NONE"] });
  expect(JSON.stringify(spec)).not.toMatch(/shop|traefik|Aliases|Ports|Global/);
});

it.each([
  [{}, ["/init"], ["serve"]],
  [{ entrypoint: "env" }, ["env"], []],
])("a run without a command and with %j runs %j %j", (options, Command, Args) => {
  expect(runSpec(service, own, { argv: [], ...options }).TaskTemplate.ContainerSpec).toMatchObject({ Command, Args });
});

it.each([
  ["running", 9999, false],
  ["failed", 9, false],
  ["failed", 11, true],
  ["preparing", 14, false],
  ["pending", 16, true],
])("another host's run that is %s for %i minutes is abandoned: %s", (state, minutes, wanted) => {
  expect(isAbandoned([{ state, updatedMs: 0 }], { startTimeoutMs: 300_000 }, minutes * 60_000)).toBe(wanted);
});

it("usage is the processor time between two samples, and memory without the file cache", () => {
  const sample = (second, cpuSeconds) => ({
    read: new Date(second * 1000).toISOString(),
    cpu_stats: { cpu_usage: { total_usage: cpuSeconds * 1e9 } },
    memory_stats: { usage: 900, limit: 1000, stats: { inactive_file: 600 } },
    networks: { eth0: { rx_bytes: 1, tx_bytes: 2 }, eth1: { rx_bytes: 10, tx_bytes: 20 } },
    blkio_stats: { io_service_bytes_recursive: ["Read", "read", "Total"].map((op) => ({ op, value: 5 })) },
  });
  const wanted = {
    cpuPercent: 150,
    memoryBytes: 300,
    receivedBytes: 11,
    sentBytes: 22,
    readBytes: 10,
    writtenBytes: 0,
  };
  expect(usageOf(sample(10, 1), sample(12, 4))).toMatchObject(wanted);
});
