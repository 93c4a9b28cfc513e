import { mkdir, writeFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { folderOf, leftovers, must } from "../support/database.ts";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

it("moves and backs up a volume on Debian 12 hosts, as a user with sudo", async () => {
  await using folder = await temporaryFolder();
  await mkdir(`${folder.path}/.belt`);
  expect((await startBelt(folder.path, ["image", "bake", "debian-12"]).ended).code).toBe(0);
  await using hosts = await openGivenHosts(["alpha", "beta"], "debian-12");
  const [alpha, beta] = hosts.machines;
  await writeFile(
    `${folder.path}/cluster.yml`,
    `version: 1
name: vol-hosts
provider: ssh
engine: { install: distro }
backup: { to: ./backups, volumes: { keep: 1w } }
groups:
  managers: { role: manager, hosts: { mg1: { ${keysOf(alpha)} } } }
  workers: { role: worker, hosts: { node1: { ${keysOf(beta)} } } }
`,
  );
  const rig = { belt: (...words) => startBelt(folder.path, words, { env: { PATH: hosts.own.env["PATH"] } }).ended };
  await must(rig, "up --yes");
  const content = (volume = "data") => `cd ${folderOf(volume)}; stat -c '%n %a %u' . file; cksum file`;
  const before = await hosts.run(
    alpha,
    `docker volume create data >/dev/null; cd ${folderOf("data")}; head -c 60M /dev/urandom >file; chown 70 . file; ${content()}`,
  );
  const keys = () => hosts.run(beta, "cd ~deploy/.ssh; stat -c '%n %a %U' *; cat authorized_keys");
  const authorized = await keys();

  expect(await must(rig, "volume move data node1")).not.toContain("through this host");
  expect(await keys()).toBe(authorized);
  await hosts.run(beta, "iptables -I OUTPUT -p tcp --dport 2202 -j REJECT");
  expect(await must(rig, "volume move data mg1")).toContain("through this host");
  expect(await hosts.run(alpha, content())).toBe(before);

  await must(rig, "volume backup");
  expect(await must(rig, "volume backup")).not.toContain("does not keep"); // the first is recent
  await must(rig, "volume restore data --as copy");
  expect(await hosts.run(alpha, content("copy"))).toBe(before);
  for (const machine of hosts.machines)
    await expect.poll(() => hosts.run(machine, leftovers), { timeout: 30_000 }).toBe("");
});
