import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import {
  authorityFile,
  certificateFile,
  keyFile,
  folder as ours,
  tlsGuardFile,
} from "../../src/core/hosts/steps/paths.ts";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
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
  const managers = `{ role: manager, hosts: { mg1: { ${keysOf(alpha)} } } }`;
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

it("an engine does not start without TLS, and down takes out a worker whose manager is gone", async () => {
  await using hosts = await openGivenHosts(["alpha", "beta"], "debian-13-docker");
  await using folder = await temporaryFolder();
  const [alpha = expect.fail("no host"), beta = expect.fail("no host")] = hosts.machines;
  const env = { PATH: hosts.own.env["PATH"] ?? "" };
  const belt = async (...words: readonly string[]) =>
    endingOf(await startBelt(folder.path, [...words, "--yes", "--json"], { env }).ended);
  await mkdir(path.join(folder.path, ".belt"));
  const groups = `  managers: { role: manager, hosts: { mg1: { ${keysOf(alpha)} } } }
  workers: { role: worker, hosts: { node1: { ${keysOf(beta)} } } }`;
  await writeFile(path.join(folder.path, "cluster.yml"), `version: 1\nname: late\nprovider: ssh\ngroups:\n${groups}\n`);
  for (const host of hosts.machines) await hosts.run(host, "rm -rf /etc/docker/beltkit; systemctl enable --now docker");
  expect(await belt("up")).toBe("done");

  const restart = "systemctl restart docker 2>/dev/null || journalctl -u docker -o cat";
  expect(await hosts.run(beta, `echo {} >/etc/docker/daemon.json; ${restart}`)).toContain("lacks tlsverify");
  expect(await hosts.run(beta, "pgrep -x dockerd || echo none")).toBe("none\n");
  await hosts.run(alpha, `rm ${tlsGuardFile}`); // as an earlier belt left it
  const engine = await hosts.run(alpha, "pgrep -x dockerd");
  expect(await belt("up")).toBe("done");
  expect(await hosts.run(alpha, `test -s ${tlsGuardFile} && pgrep -x dockerd`)).toBe(engine);

  // The first down cannot change the worker, and releases only its manager.
  await hosts.run(beta, "mv /etc/docker/daemon.json /root/; echo broken >/etc/docker/daemon.json");
  expect(await belt("down", "late")).toBe("partial node1");
  await hosts.run(beta, "mv /root/daemon.json /etc/docker/");
  expect(await belt("down", "late")).toBe("done");
  const left = `docker info --format '{{.Swarm.LocalNodeState}}'; ls ${tlsGuardFile} 2>/dev/null || :`;
  for (const host of hosts.machines) expect(await hosts.run(host, left)).toBe("inactive\n");
});

it("up repairs certificates that others could replace, and down leaves no key", async () => {
  await using hosts = await openGivenHosts(["alpha"], "debian-13-docker");
  await using folder = await temporaryFolder();
  const [alpha = expect.fail("no host")] = hosts.machines;
  const env = { PATH: hosts.own.env["PATH"] ?? "" };
  const run = (...words: readonly string[]) => startBelt(folder.path, [...words, "--yes", "--json"], { env }).ended;
  const belt = async (...words: readonly string[]) => endingOf(await run(...words));
  await mkdir(path.join(folder.path, ".belt"));
  const managers = `{ role: manager, hosts: { mg1: { ${keysOf(alpha)} } } }`;
  const file = `version: 1\nname: keys\nprovider: ssh\ngroups: { managers: ${managers} }\n`;
  await writeFile(path.join(folder.path, "cluster.yml"), file);
  await hosts.run(alpha, `rm -rf ${ours}; mkdir /srv/ours; ln -s /srv/ours ${ours}; systemctl enable --now docker`);

  await hosts.run(alpha, `echo 'DOCKER_OPTS="--config-file /etc/docker/other.json"' >/etc/default/docker`);
  expect((await run("up")).stdout).toContain("--config-file (/etc/default/docker:1), so it ignores the TLS settings");
  await hosts.run(alpha, "rm /etc/default/docker");
  expect(await belt("up")).toBe("done");

  const modes = `stat -c '%a %u %F' ${ours}/ ${authorityFile} ${certificateFile} ${keyFile}`;
  const good = "755 0 directory\n644 0 regular file\n644 0 regular file\n600 0 regular file\n";
  for (const damage of [
    `chmod 777 ${ours}; chown nobody ${ours} ${authorityFile}`,
    `rm ${keyFile} ${certificateFile}; mkdir ${keyFile}; mkfifo ${certificateFile}`,
  ]) {
    await hosts.run(alpha, damage);
    expect(await belt("up"), damage).toBe("done");
    expect(await hosts.run(alpha, modes)).toBe(good);
  }

  await hosts.run(alpha, "mount --bind -o ro /srv/ours /srv/ours");
  expect(await belt("down", "keys")).toBe("partial mg1");
  await hosts.run(alpha, "umount /srv/ours");
  expect(await belt("down", "keys")).toBe("done");
  expect(await hosts.run(alpha, "grep -rl 'PRIVATE KEY' /srv/ours /etc/docker || echo none")).toBe("none\n");
});
