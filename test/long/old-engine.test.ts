import { afterAll, beforeAll, expect, it } from "vitest";
import type { Outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas } from "../support/replicas.ts";
import { endingOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";

const names = ["mg1", "node1", "node2"];
const replicas = 6;

/** An image for containers, from the machine's own files: no machine reaches a registry. */
const makeImage =
  "tar -chC / bin/sleep $(ldd /bin/sleep | grep -o '/lib[^ ]*') 2>/dev/null | docker import - localhost:1/box:1";

/** Debian 12 has the oldest engine that beltkit works with. */
const file = (engine: string): string => `rollout: { hold: 2s }
engine: { ${engine} }
host: { hooks: { beforeJoin: ${JSON.stringify(makeImage)} } }
groups:
  managers: { role: manager, image: debian-12, machines: mg1 }
  workers: { role: worker, image: debian-12, machines: "node[1:2]" }
`;

let rig: Rig;
let machines: readonly Outside[];
beforeAll(async () => {
  rig = await openRig("old-engine", file(""));
  const up = await rig.up();
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  machines = await Promise.all(names.map(rig.machine));
  const options = ["--detach", "--no-resolve-image", "--name", "web", "--replicas", String(replicas)];
  expect(
    (await rig.belt("docker", "service", "create", ...options, "localhost:1/box:1", "/bin/sleep", "7777")).code,
  ).toBe(0);
  await until(
    async () => (await runningReplicas(machines, "web")) === replicas,
    () => "the service does not run",
  );
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

async function versions(): Promise<readonly string[]> {
  const format = "{{.Status}} {{.Availability}} {{.EngineVersion}}";
  return (await rig.belt("docker", "node", "ls", "--format", format)).stdout.trim().split("\n");
}

it("finds why an engine is down that cannot validate its configuration, and the printed fix starts it", async () => {
  await machines[2].script("systemctl stop docker.socket docker");
  const { conditions } = JSON.parse((await rig.belt("status", "--json")).stdout);
  const up = await rig.up();
  expect(conditions.filter(({ rung }) => rung)).toMatchObject([
    { cause: "docker.service was stopped", fix: "belt up" },
  ]);
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  await until(
    async () => (await runningReplicas(machines, "web")) === replicas,
    () => "the service does not run",
  );
});

/** With `never`, an upgrade does not ask Docker's repository. */
const newer = 'version: "26.1", install: never';

it("refuses a version that the release does not offer before it changes anything", async () => {
  const before = await versions();
  expect(before).toEqual(names.map(() => expect.stringMatching(/^Ready Active 20\.10\./)));
  await rig.describe(file(newer));
  const up = await rig.up();
  expect(up.stderr).toMatch(/apt has no docker\.io 26\.1[\s\S]*Choose a version that it has: 20\.10\./);
  expect(up.events.filter(({ event }) => event === "phase-started")).toEqual([]);
  expect(await versions()).toEqual(before);
});

it("rolls from engine 20.10 to 26.1 with all replicas, once apt has that", async () => {
  for (const machine of machines) await machine.script("sed -i s/bookworm/trixie/g /etc/apt/sources.list");
  const { least } = await leastOfEach(machines, ["web"], async () => {
    const up = await rig.up();
    expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  });
  expect(least).toEqual({ web: replicas });
  expect(await versions()).toEqual(names.map(() => expect.stringMatching(/^Ready Active 26\.1\./)));
});
