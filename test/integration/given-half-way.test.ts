import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { openGivenHosts } from "../support/given-hosts.ts";
import { endingOf, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

it("up starts a stopped containerd, and down ends a swarm whose start is not in the journal", async () => {
  await using hosts = await openGivenHosts(["alpha"], "debian-13-docker");
  await using folder = await temporaryFolder();
  const [alpha = expect.fail("no host")] = hosts.machines;
  const env = { PATH: hosts.own.env["PATH"] ?? "" };
  const belt = async (...words: readonly string[]) =>
    endingOf(await startBelt(folder.path, [...words, "--yes", "--json"], { env }).ended);
  await mkdir(path.join(folder.path, ".belt"));
  const managers = `{ role: manager, hosts: { mg1: { address: ${alpha.privateAddress} } } }`;
  const file = `version: 1\nname: half\nprovider: ssh\nengine: { api: "off" }\ngroups: { managers: ${managers} }\n`;
  await writeFile(path.join(folder.path, "cluster.yml"), file);
  await hosts.run(alpha, "rm -rf /etc/docker/beltkit; systemctl enable --now docker");
  expect(await belt("up")).toBe("done");

  await hosts.run(alpha, "systemctl stop containerd");
  expect(await belt("up")).toBe("done");
  expect(await hosts.run(alpha, "systemctl is-active containerd")).toBe("active\n");

  // All that a kill leaves while the engine starts the swarm.
  const journal = path.join(folder.path, ".belt/half/journal");
  const [begun = expect.fail("no init")] = /^.*?"operation":"init".*?\n/s.exec(await readFile(journal, "utf8")) ?? [];
  await writeFile(journal, begun);
  expect(await belt("down", "half")).toBe("done");
  expect(await hosts.run(alpha, "docker info --format '{{.Swarm.LocalNodeState}}'")).toBe("inactive\n");
});
