import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const image = "localhost:1/box:1";
const data = "/var/lib/docker/volumes/rows/_data";
const script = "test -e /data/locked && exit 1; echo started >> /data/starts; exec /bin/busybox sleep 7777";

let rig: Rig;
beforeAll(async () => {
  rig = await openRig("po-wer", managersAndWorkers(2));
  const up = await rig.up();
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  await using folder = await temporaryFolder();
  await belt("--host", "mg1,node[1:2]", "docker", "import", await busyboxTar(folder.path), image);
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

async function belt(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await rig.belt(...words);
  expect(code, `${words.join(" ")}: ${stdout}${stderr}`).toBe(0);
  return stdout + stderr;
}

const docker = async (...words: string[]) => await (await rig.machine("mg1")).run("docker", ...words);
const task = () =>
  docker("service", "ps", "db", "-f", "desired-state=running", "--format", "{{.Node}} {{.CurrentState}}");
const spec = async () => JSON.parse(await docker("service", "inspect", "db", "--format", "{{json .Spec}}"));

async function untilTask(expected: RegExp): Promise<void> {
  await expect.poll(task, { timeout: 180_000, interval: 1000 }).toMatch(expected);
}

/** Waits until the service has started so often on the volume of node2. */
async function untilStarts(count: number): Promise<void> {
  const node2 = await rig.machine("node2");
  const starts = () => node2.script(`wc -l < ${data}/starts`);
  await until(
    async () => Number(await starts()) === count,
    () => `db has not started ${count} times on node2`,
  );
}

it("brings a service back on its data although its node is the last, and removes a stopped machine without data", async () => {
  const mount = ["--mount", "type=volume,source=rows,target=/data", "--stop-grace-period", "1s"];
  const create = ["service", "create", "--detach", "--no-resolve-image", "--name", "db", ...mount];
  await docker(...create, "--constraint", "node.hostname==node2", image, "/bin/sh", "-c", script);
  await untilTask(/^node2 Running/);
  await docker("service", "update", "--detach", "--constraint-rm", "node.hostname==node2", "db");
  const own = await spec();
  /** The label stays: it keeps the owner's previous spec for `belt rollback`. */
  const expectOwnSpec = async () =>
    expect(await spec()).toEqual({ ...own, Labels: { "belt.previous": expect.any(String) } });

  await belt("stop", "mg1", "node[1:2]", "--yes");
  expect(await belt("start", "mg1", "node1")).toContain("belt start node2");
  await untilTask(/^\s*Pending/);
  await belt("start", "node2");
  await untilTask(/^node2 Running/);
  await untilStarts(2);
  await expectOwnSpec();

  await belt("restart", "mg1", "node[1:2]", "--yes");
  await untilTask(/^node2 Running/);
  await untilStarts(3);
  await expectOwnSpec();

  await docker(
    "service",
    "update",
    "--detach",
    "--restart-max-attempts",
    "1",
    "--health-cmd",
    "true",
    "--health-interval",
    "1s",
    "--constraint-add",
    "node.hostname==node2",
    "db",
  );
  await untilStarts(4);
  await untilTask(/^node2 Running/);
  await docker("service", "update", "--detach", "--constraint-rm", "node.hostname==node2", "db");
  await (await rig.machine("node2")).script(`touch ${data}/locked`);
  await belt("stop", "mg1", "node[1:2]", "--yes");
  await belt("start", "mg1", "node1");
  const started = await rig.belt("start", "node2");
  const [, force = ""] = /To start the service there: belt (.*)/.exec(started.stdout + started.stderr) ?? [];
  expect(force, started.stdout + started.stderr).not.toBe("");
  await (await rig.machine("node2")).script(`rm ${data}/locked`);
  await belt(...force.split(" "));
  await untilStarts(5);
  await belt("up", "--yes");
  await untilTask(/^node2 Running/);
  expect((await spec()).TaskTemplate.Placement.Constraints ?? []).toEqual([]);

  const agent = ["--name", "agent", "--mode", "global", "--mount", "type=bind,source=/srv,target=/data"];
  await docker(
    "service",
    "create",
    "--no-resolve-image",
    "--stop-grace-period",
    "1s",
    ...agent,
    image,
    "/bin/sh",
    "-c",
    script,
  );
  const refused = await rig.belt("rm", "node1", "--yes");
  expect(refused.code).toBe(4);
  const [, fix = ""] = /If agent can do without these files:\s+belt (.*)/.exec(refused.stderr) ?? [];
  await belt(...fix.split(" "));

  await belt("stop", "node1", "--yes");
  await belt("rm", "node1", "--yes");
  expect((await rig.list()).map(({ name }) => name)).toEqual(["mg1", "node2"]);
});
