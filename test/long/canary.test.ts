import { mkdir, writeFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas } from "../support/replicas.ts";
import { endingOf, failuresOf, managersAndWorkers, openRig, startBelt } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { hostnameOf } from "../support/unlike.ts";

const groups = `rollout: { hold: 2s }\n${managersAndWorkers(2)}`;

it("a log driver with which no container starts stops at the canary, blocks the next commands, and is undone", async () => {
  await using rig = await openRig("canary", groups);
  expect(endingOf(await rig.up())).toBe("done");
  const machines = await Promise.all(["node1", "node2", "mg1"].map(rig.machine));
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:2]", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  const options = ["--detach", "--no-resolve-image", "--replicas", "6", "--constraint", "node.role==worker"];
  const task = ["--stop-grace-period", "1s", "localhost:1/box:1", "/bin/busybox", "sleep", "7777"];
  expect((await rig.belt("docker", "service", "create", "--name", "web", ...options, ...task)).code).toBe(0);
  await until(
    async () => (await runningReplicas(machines, "web")) === 6,
    () => "the service does not run",
  );
  const changed = async () => {
    const files = await Promise.all(machines.map((machine) => machine.script("cat /etc/docker/daemon.json")));
    return files.filter((text) => text.includes("fluentd")).length;
  };

  const { least } = await leastOfEach(machines, ["web"], async () => {
    await rig.describe(`engine: { daemon: { log-driver: fluentd } }\n${groups}`);
    const up = await rig.up();
    expect(up.stdout + up.stderr).not.toContain("continuing anyway");
    expect([await changed(), await runningReplicas(machines, "web")]).toEqual([1, 6]);
    expect(up.stdout).toMatch(/no container runs on node\d: .*logging driver/);
    const { stop } = JSON.parse((await rig.belt("rollout", "status", "--json")).stdout).rollout;
    const other = stop.machine === "node1" ? "node2" : "node1";
    expect(failuresOf(await rig.up())).toContain(`${other} configure guard.unhealthy`);
    const restart = await rig.belt("restart", other, "--yes");
    expect(restart.stderr).toContain(`${stop.machine} has not been healthy since it was changed`);
    for (const command of [["bootstrap"], ["swarm", "init"], ["swarm", "join", "mg1"]]) {
      const dry = await rig.belt(...command, other, "--dry-run");
      expect(dry.code, dry.stdout + dry.stderr).toBe((await rig.belt(...command, other, "--yes")).code);
      expect(dry.stderr).toContain(`${stop.machine} has not been healthy since it was changed`);
    }
    expect(await changed()).toBe(1);
    const closed = await rig.belt("docker", "node", "inspect", stop.machine, "--format", "{{.Spec.Availability}}");
    expect(closed.stdout).toBe("pause");
    const undone = await rig.belt("rollout", "undo", "--yes", "--json");
    expect(endingOf(undone), undone.stdout + undone.stderr).toBe("done");
  });
  expect([least, await changed()]).toEqual([{ web: 6 }, 0]);
  const nodes = await rig.belt("docker", "node", "inspect", "node1", "node2", "--format", "{{.Spec.Availability}}");
  expect(nodes.stdout).toBe("active\nactive");
  for (const machine of machines)
    expect(await machine.script("docker ps -a --no-trunc; docker images -a")).not.toMatch(/probe|<none>/);
  await rig.describe(groups);
  expect(endingOf(await rig.up())).toBe("unchanged");
});

it("on hosts with names of their own, a setting that keeps one service from starting stops at the canary", async () => {
  await using hosts = await openGivenHosts(["mg1", "node1"], "debian-13-docker");
  await using folder = await temporaryFolder();
  await mkdir(`${folder.path}/.belt`);
  const belt = (...words) => startBelt(folder.path, words, { env: { PATH: hosts.own.env["PATH"] } }).ended;
  const [mg1, node1] = hosts.machines.map(keysOf);
  const up = async (daemon) => {
    const file = `version: 1\nname: canary\nprovider: ssh\nrollout: { hold: 2s }\nengine: { daemon: { ${daemon} } }\ngroups:
  managers: { role: manager, hosts: { mg1: { ${mg1} } } }
  workers: { role: worker, hosts: { node1: { ${node1} } } }\n`;
    await writeFile(`${folder.path}/cluster.yml`, file);
    return await belt("up", "--yes");
  };
  expect(await up("")).toMatchObject({ code: 0 });
  const tar = await busyboxTar(folder.path);
  expect((await belt("--host", "mg1,node1", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  const machines = hosts.machines.map(outside);
  await machines[0].script(`docker service create --quiet --no-resolve-image --name web --init \
    --health-cmd : --health-interval 1s localhost:1/box:1 /bin/sh -c '[ $(ulimit -n) -gt 200 ] && exec /bin/busybox sleep 7777'`);

  const { code, stdout, stderr } = await up("default-ulimits: { nofile: { Name: nofile, Soft: 200, Hard: 200 } }");
  const files = await Promise.all(machines.map((machine) => machine.script("cat /etc/docker/daemon.json")));
  expect(
    files.map((text) => text.includes("nofile")),
    stdout + stderr,
  ).toEqual([false, true]);
  expect([code === 0, await runningReplicas(machines.slice(0, 1), "web")]).toEqual([false, 1]);
  expect(stdout + stderr).toContain("tasks of web fail on node1 since it was changed");
  expect(stdout + stderr).not.toContain(hostnameOf("node1"));
  expect(await belt("rollout", "undo", "--yes")).toMatchObject({ code: 0 });
  expect(await belt("evacuate", "mg1", "--yes")).toMatchObject({ code: 0 });
});

it("a restart runs the probe on the machine, and leaves nothing of it", async () => {
  await using rig = await openRig("probe", "groups:\n  managers: { role: manager, machines: mg1 }\n");
  expect(endingOf(await rig.up())).toBe("done");
  const restarted = await rig.belt("restart", "mg1", "--yes", "--json");
  expect(endingOf(restarted), restarted.stdout + restarted.stderr).toBe("done");
  const machine = await rig.machine("mg1");
  // A duration would be cut to whole seconds, which may be before the event.
  const ended =
    "docker events --since 10m --until $(date +%s.%N) --filter event=die --format '{{json .Actor.Attributes}}'";
  expect(JSON.parse(await machine.script(ended))).toMatchObject({
    name: expect.stringMatching(/^beltkit-probe/),
    exitCode: "0",
  });
  expect((await machine.script("docker ps -aq; docker images -aq")).trim()).toBe("");
});
