import { spawnSync } from "node:child_process";
import { cpSync, globSync, mkdirSync, readlinkSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { temporaryFolder } from "./support/temporary.ts";
import { withoutServices } from "./support/without-services.ts";

function link(root: string, file: string, target = "/nowhere"): void {
  mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
  symlinkSync(target, path.join(root, file));
}

/** A system whose own policy, if it has one, is a link to a script that exits with 104. */
async function system({ hasPolicy }: { hasPolicy: boolean }) {
  const folder = await temporaryFolder();
  mkdirSync(path.join(folder.path, "usr/sbin"), { recursive: true });
  writeFileSync(path.join(folder.path, "usr/own"), "#!/bin/sh\nexit 104\n", { mode: 0o755 });
  if (hasPolicy) link(folder.path, "usr/sbin/policy-rc.d", "../own");
  return folder;
}

const ask = (root: string, env = {}) => spawnSync(path.join(root, "usr/sbin/policy-rc.d"), ["ssh"], { env }).status;
const list = (root: string, pattern: string) => globSync(pattern, { cwd: root }).sort();

it.each([
  { hasPolicy: false, forOthers: 0, after: [] },
  { hasPolicy: true, forOthers: 104, after: ["usr/sbin/policy-rc.d"] },
])("forbids starts to the installation alone (own policy: $hasPolicy)", async ({ hasPolicy, forOthers, after }) => {
  await using root = await system({ hasPolicy });
  const answers: unknown[] = [];
  withoutServices(root.path, (env) => answers.push(ask(root.path, env), ask(root.path)));
  expect(answers).toEqual([101, forOthers]);
  expect(list(root.path, "usr/sbin/*")).toEqual(after);
});

it("puts the system's own policy back after a run that was killed", async () => {
  await using root = await system({ hasPolicy: true });
  await using killed = await temporaryFolder();
  withoutServices(root.path, () => cpSync(root.path, killed.path, { recursive: true, verbatimSymlinks: true }));
  withoutServices(killed.path, () => {});
  expect(list(killed.path, "usr/sbin/*")).toEqual(["usr/sbin/policy-rc.d"]);
  expect(readlinkSync(path.join(killed.path, "usr/sbin/policy-rc.d"))).toBe("../own");
});

it.each(["succeeds", "fails"])("disables only what an installation that %s has enabled", async (ending) => {
  await using root = await system({ hasPolicy: true });
  for (const file of ["etc/systemd/system/multi-user.target.wants/cron.service", "etc/rc2.d/S01cron"])
    link(root.path, file);
  const install = () =>
    withoutServices(root.path, () => {
      link(root.path, "etc/systemd/system/multi-user.target.wants/ssh.service");
      link(root.path, "etc/systemd/system/sockets.target.wants/docker.socket");
      link(root.path, "etc/systemd/system/masked.service", "/dev/null");
      link(root.path, "etc/rc2.d/S01ssh");
      if (ending === "fails") throw new Error("no space left");
    });
  if (ending === "fails") expect(install).toThrow("no space left");
  else expect(install()).toEqual(["docker.socket", "ssh"]);
  expect(list(root.path, "etc/**/{*.service,*.socket,?01*}")).toEqual([
    "etc/rc2.d/K01ssh",
    "etc/rc2.d/S01cron",
    "etc/systemd/system/masked.service",
    "etc/systemd/system/multi-user.target.wants/cron.service",
  ]);
  expect(ask(root.path)).toBe(104);
});
