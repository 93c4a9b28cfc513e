import { mkdir, readdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { openOwnSsh } from "../support/own-ssh.ts";
import { endingOf, startBelt } from "../support/rig.ts";

it("an access file deploys from a runner without an SSH login, after the only manager was replaced", async () => {
  await using hosts = await openGivenHosts(["alpha", "beta"], "debian-13-docker");
  await using runner = await openOwnSsh();
  const admin = hosts.own;
  const belt = async ({ folder, env: { PATH } }, line: string) => {
    const env = { PATH, BELT_PASSPHRASE: "correct horse battery" };
    const ended = await startBelt(folder, line.split(" "), { env }).ended;
    expect(ended.code, `${line}\n${ended.stdout}${ended.stderr}`).toBe(0);
    return ended;
  };
  const commit = async (machine) => {
    const groups = `groups: { managers: { role: manager, hosts: { ${machine.name}: { ${keysOf(machine)} } } } }`;
    for (const { folder } of [admin, runner]) {
      await mkdir(path.join(folder, ".belt"), { recursive: true });
      await writeFile(path.join(folder, "cluster.yml"), `version: 1\nname: metal\nprovider: ssh\n${groups}\n`);
    }
  };
  const [alpha, beta] = hosts.machines;
  await commit(alpha);
  await belt(admin, "up --yes");
  await belt(admin, "access add ci");
  await commit(beta);
  await belt(admin, "up --yes --allow-remove");
  expect(await hosts.run(alpha, "ls /etc")).not.toContain("beltkit");

  const file = (await readdir(admin.folder)).find((name) => name.endsWith(".age"));
  await belt(runner, `import ${path.join(admin.folder, file)}`);
  const services = { web: { image: "localhost:1/web:1", deploy: { replicas: 0 } } };
  await writeFile(path.join(runner.folder, "stack.yml"), JSON.stringify({ services }));
  expect((await belt(runner, "plan")).stdout).toContain("No changes");
  await belt(runner, "ssh beta -- true");
  await belt(runner, "stack deploy -c stack.yml shop");
  expect(endingOf(await belt(runner, "up --yes --json"))).toBe("unchanged");
});
