import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it, vi } from "vitest";
import { loginAt, openGivenHosts } from "../support/given-hosts.ts";
import { endingOf, openRig, startBelt } from "../support/rig.ts";
import { docker } from "../support/swarm-content.ts";
import { temporaryFolder } from "../support/temporary.ts";

const state = ["info", "-f", "{{.Swarm.LocalNodeState}}"];

it("adopts a swarm with autolock whose only manager must restart, and never advises to leave it", async () => {
  await using hosts = await openGivenHosts(["alpha"], "debian-13-docker");
  await using folder = await temporaryFolder();
  await using undo = new AsyncDisposableStack();
  vi.stubEnv("PATH", hosts.own.env["PATH"]);
  undo.defer(() => void vi.unstubAllEnvs());
  await mkdir(path.join(folder.path, ".belt"));
  const [alpha] = hosts.machines;
  const on = (line) => hosts.run(alpha, line);
  const belt = (...words) => startBelt(folder.path, words).ended;
  await on("rm -rf /etc/docker/beltkit; systemctl enable --now docker");
  await on(`docker swarm init --autolock --advertise-addr ${alpha.privateAddress}`);
  await on("echo kept | docker secret create kept -; docker swarm unlock-key -q >/root/key");
  const { stdout: file } = await belt("adopt", "--swarm", loginAt(alpha), "--name", "found");
  await writeFile(path.join(folder.path, "cluster.yml"), file.replace("api: off", "api: off, daemon: { debug: true }"));

  await on("systemctl restart docker");
  const locked = await belt("plan");
  expect.soft(locked.stdout).toContain("docker swarm unlock");
  expect.soft(locked.stdout).not.toContain("swarm leave");
  await on("docker swarm unlock </root/key");

  const ended = await belt("up", "--yes", "--json");
  expect(endingOf(ended), ended.stderr).toBe("done");
  expect(await on("docker info -f '{{.Debug}} {{.Swarm.LocalNodeState}}'")).toBe("true active\n");
  expect(await on("docker secret ls --format '{{.Name}}'")).toBe("kept\n");
});

it("fetches a key that was set or rotated by hand before each kind of restart", async () => {
  const groups = "groups:\n  managers: { role: manager, machines: mg1 }\n";
  await using rig = await openRig("rotated", groups);
  expect(endingOf(await rig.up())).toBe("done");
  const survives = async (...commands) => {
    for (const words of commands) expect((await rig.belt(...words, "--yes")).code, words.join(" ")).toBe(0);
    expect(await docker(rig, ...state)).toBe("active");
    await docker(rig, "swarm", "unlock-key", "--rotate");
  };
  await docker(rig, "swarm", "update", "--autolock");
  await survives(["restart", "mg1"]);
  await survives(["stop", "mg1"], ["start", "mg1"]);
  await rig.describe(`engine: { daemon: { debug: true } }\n${groups}`);
  await survives(["up"]);
});

it("does not stop a manager whose key cannot be had", async () => {
  await using rig = await openRig("keyless", 'groups:\n  managers: { role: manager, machines: "mg[1:2]" }\n');
  expect(endingOf(await rig.up())).toBe("done");
  await docker(rig, "swarm", "update", "--autolock");
  const key = "/var/lib/docker/swarm/certificates/swarm-node.key";
  await expect.poll(async () => (await rig.machine("mg1")).run("head", "-n1", key)).toContain("ENCRYPTED");
  await (await rig.machine("mg2")).kill();
  await expect.poll(() => docker(rig, "node", "ls").catch(String)).toContain("does not have a leader");
  const { code, stderr } = await rig.belt("stop", "mg[1:2]", "--yes");
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining("does not have the swarm's unlock key")]);
  expect(await docker(rig, ...state)).toBe("active");
});
