import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { engineVersions, offerNewerEngine } from "../support/newer-engine.ts";
import type { Outside } from "../support/outside.ts";
import { fewestOfEach, leastOfEach, runningReplicas } from "../support/replicas.ts";
import { type Ended, endingOf, openRig, type Rig, starts } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const { old, newer } = engineVersions;
const groups = `rollout: { hold: 2s }
groups:
  managers: { role: manager, machines: "mg[1:3]", availability: drain }
  workers: { role: worker, machines: "node[1:2]" }
`;

let rig: Rig;
let managers: readonly Outside[];
let workers: readonly Outside[];
beforeAll(async () => {
  rig = await openRig("up-grade", groups);
  expect(endingOf(await rig.up())).toBe("done");
  managers = await Promise.all(["mg1", "mg2", "mg3"].map(rig.machine));
  workers = await Promise.all(["node1", "node2"].map(rig.machine));
  for (const machine of [...workers, ...managers]) await machine.script(offerNewerEngine);
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:2]", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  await startService("web", "--replicas", "2");
  await startService("db", "--constraint", "node.hostname==node1", "--mount", "type=volume,source=data,target=/data");
  await until(
    async () => (await runningReplicas(workers, "web")) + (await runningReplicas(workers, "db")) === 3,
    () => "the services do not run",
  );
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const said = ({ code, stdout, stderr }: Ended): string => `${code} ${stdout} ${stderr}`;

async function startService(name: string, ...words: readonly string[]): Promise<void> {
  const create = ["docker", "service", "create", "--detach", "--no-resolve-image", "--name", name, ...words];
  const created = await rig.belt(...create, "localhost:1/box:1", "/bin/busybox", "sleep", "7777");
  expect(created.code, said(created)).toBe(0);
}

/** Each node as `name role availability version`, the leader's name first. */
async function nodes(): Promise<{ readonly leader: string; readonly all: readonly string[] }> {
  const format = '{{.Hostname}} {{or .ManagerStatus "worker"}} {{.Availability}} {{.EngineVersion}}';
  const lines = (await rig.belt("docker", "node", "ls", "--format", format)).stdout.trim().split("\n").sort();
  const leader = lines.find((line) => line.includes(" Leader "))?.split(" ")[0] ?? "";
  return { leader, all: lines.map((line) => line.replace(/Leader|Reachable/, "manager").replace(/\+\S*$/, "")) };
}

/** The managers whose engines say that they answer for the swarm. */
async function answering(): Promise<ReadonlyMap<string, string>> {
  const isManager = managers.map((one) =>
    one.queryEngine("/info").then(
      (info) => JSON.stringify(info).includes('"ControlAvailable":true'),
      () => false,
    ),
  );
  return new Map((await Promise.all(isManager)).flatMap((is, index) => (is ? [[`mg${index + 1}`, "manager"]] : [])));
}

/** Proves that a service of two replicas always has them while work goes on, and that two managers always answer. */
async function whileServed(work: () => Promise<void>): Promise<void> {
  const { least } = await fewestOfEach(answering, ["manager"], async () => {
    const web = await leastOfEach(workers, ["web"], work);
    expect(web.least).toEqual({ web: 2 });
    expect(web.samples).toBeGreaterThan(10);
  });
  expect(least["manager"]).toBeGreaterThanOrEqual(2);
}

/** What belt would do, and who leads before and after it says so: on a busy host, another one may lead at any time. */
async function planned(): Promise<{ readonly leader: string; readonly shown: Ended }> {
  for (;;) {
    const { leader } = await nodes();
    const shown = await rig.belt("upgrade", "engine", "--dry-run");
    if ((await nodes()).leader === leader) return { leader, shown };
  }
}

it("shows the order, the versions, and which services are short", async () => {
  const { leader, shown } = await planned();
  const order = [...shown.stderr.matchAll(/^ +(\S+) +(?:worker|manager) +(\S+) → (\S+)$/gm)];
  expect(
    order.map(([, name]) => name),
    said(shown),
  ).toEqual(["node1", "node2", ...["mg1", "mg2", "mg3"].filter((name) => name !== leader), leader]);
  expect(new Set(order.map(([, , from, to]) => `${from} ${to}`))).toEqual(new Set([`${old} ${newer}`]));
  expect(shown.stderr).toContain("db stops until node1 is back: no other node satisfies node.hostname==node1");
});

it("refuses to remove a package that somebody installed there, and names it", async () => {
  const [machine] = workers;
  const holds = await machine?.script("apt-mark showhold; apt-mark manual tini >/dev/null");
  const refused = await rig.belt("upgrade", "engine", "node1", "--yes");
  expect(said(refused)).toMatch(
    /^[1-9][\s\S]*node1: cannot install .*: apt would have to remove tini[\s\S]*apt-mark auto tini/,
  );
  expect((await nodes()).all).toContain(`node1 worker Active ${old}`);
  expect(await machine?.script("apt-mark showhold; apt-mark auto tini >/dev/null")).toBe(holds);
});

it("killed while a manager is a worker, the same command goes on; no service and no majority is short", async () => {
  const { leader } = await nodes();
  const other = leader === "mg1" ? "mg2" : "mg1";
  const upgrade = ["upgrade", "engine", `node1,${other}`, "--yes", "--json"];
  await whileServed(async () => {
    const running = rig.start(...upgrade);
    await running.event(starts("engine", other));
    await until(
      async () => (await nodes()).all.some((line) => line.startsWith(`${other} worker`)),
      () => `${other} is not demoted`,
    );
    running.kill();
    await running.ended;
    const again = await rig.belt(...upgrade);
    expect(endingOf(again), said(again)).toBe("done");
  });
  const { all } = await nodes();
  expect(all).toContain(`node1 worker Active ${newer}`);
  expect(all).toContain(`${other} manager Drain ${newer}`);
  expect(await runningReplicas(workers.slice(0, 1), "db")).toBe(1);
});

it("up upgrades the rest in the same way once the file pins the version, the leader too", async () => {
  await rig.describe(`engine: { version: "${newer}" }\n${groups}`);
  expect((await rig.belt("plan")).stdout).toMatch(/the file pins another version of Docker Engine/);
  await whileServed(async () => {
    const up = await rig.up();
    const failed = /^failed (\w+)/.exec(endingOf(up))?.[1];
    const log = failed && (await (await rig.machine(failed)).script("journalctl -u docker -o cat -n 300"));
    expect(endingOf(up), `${said(up)}\n${log}`).toBe("done");
  });
  const { all } = await nodes();
  expect(all).toEqual([
    ...["mg1", "mg2", "mg3"].map((name) => `${name} manager Drain ${newer}`),
    ...["node1", "node2"].map((name) => `${name} worker Active ${newer}`),
  ]);
  expect(endingOf(await rig.up())).toBe("unchanged");
});
