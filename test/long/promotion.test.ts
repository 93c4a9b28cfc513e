import { expect, it } from "vitest";
import { expectEngine } from "../support/expect-engine.ts";
import { endingOf, openRig } from "../support/rig.ts";

const groups = `groups:
  managers: { role: manager, machines: "mg[1:3]" }
  workers: { role: worker, machines: node1 }
`;

it("promotes a worker although the manager that it joined through is off", async () => {
  await using rig = await openRig("promotion", groups);
  expect(endingOf(await rig.up())).toBe("done");
  await expectEngine(rig);
  const worker = await rig.machine("node1");
  const { RemoteAddr: at } = JSON.parse(await worker.script("cat /var/lib/docker/swarm/docker-state.json"));
  const { name } = (await rig.list()).find(({ privateAddress }) => at === `${privateAddress}:2377`);
  await (await rig.machine(name)).kill();
  const other = await rig.machine(name === "mg1" ? "mg2" : "mg1");
  const statuses = () => other.script("docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'");
  await expect.poll(statuses, { timeout: 120_000 }).toMatch(/Down Unreachable.*node1 Ready/s);

  const promoted = await rig.belt("swarm", "promote", "node1", "--yes");
  expect(promoted.code, promoted.stderr).toBe(0);
  expect(await statuses()).toContain("node1 Ready Reachable");
  expect(await worker.script("iptables-save -t nat")).not.toContain("BELTKIT-FORMER");
  expect(await worker.script(`ss -Htn state established dst ${at}`)).toBe("");
});

it("finds the promoted workers if the file's only manager hangs or has left, also if they are off or have no majority", async () => {
  await using rig = await openRig(
    "promoted",
    `swarm: { autolock: true }
groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: "node[1:2]" }
`,
  );
  const succeeds = async (...words) => {
    const { code, stderr } = await rig.belt(...words, "--yes");
    expect(code, `${words.join(" ")}: ${stderr}`).toBe(0);
  };
  const managers = async () =>
    (await (await rig.machine("node2")).script("docker node ls -f role=manager --format '{{.Hostname}}'"))
      .split(/\s+/)
      .filter(Boolean);
  await succeeds("up");
  const swarmId = () => rig.machine("node2").then((one) => one.script("docker info --format '{{.Swarm.Cluster.ID}}'"));
  await succeeds("swarm", "promote", "node2");
  const first = await swarmId();
  await succeeds("swarm", "leave", "mg1");
  expect((await rig.list()).find(({ name }) => name === "node1").node.status).toBe("ready");

  await (await rig.machine("node2")).kill();
  await succeeds("recover", "--steady", "0");
  expect(await managers()).toContain("mg1");

  await succeeds("swarm", "promote", "node[1:2]");
  await (await rig.machine("mg1")).script("systemctl kill --signal STOP docker.service");
  await succeeds("recover", "--steady", "0");
  await succeeds("status");

  await succeeds("swarm", "leave", "mg1");
  await (await rig.machine("node1")).script("docker swarm leave --force");
  await succeeds("recover", "--steady", "0");
  expect(await managers()).toContain("mg1");
  expect(await swarmId()).toBe(first);

  await succeeds("up");
  await succeeds("status", "--check");
});
