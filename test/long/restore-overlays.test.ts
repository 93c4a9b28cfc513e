import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { local } from "../../src/providers/local/index.ts";
import { must } from "../support/database.ts";
import { localContext } from "../support/local.ts";
import { managersAndWorkers, openRig, runShell } from "../support/rig.ts";

it.each([
  ["by itself", false],
  ["by the printed fix, if its gossip cannot be redirected", true],
])("a worker that outlived its manager rejoins the overlay networks %s", async (_, isStubborn) => {
  await using rig = await openRig("split", `rollout: { hold: 1s }\n${managersAndWorkers(1)}`);
  const folder = path.resolve(rig.state, "../..");
  await writeFile(path.join(folder, "passphrase"), "correct horse battery\n");
  await must(rig, "up --yes");
  await must(rig, "backup --to backups --passphrase-file passphrase --yes");
  const node1 = await rig.machine("node1");
  const engine = () => node1.script("systemctl show -p MainPID docker");
  const before = await engine();
  const { signal } = new AbortController();
  const provider = await local.open(localContext());
  const lost = (await provider.list(path.basename(await rig.folder()), signal)).filter(({ name }) => name === "mg1");
  await provider.remove(lost, signal);
  await must(rig, "create 512mb x1 --bare --no-wait --yes"); // takes the manager's address
  if (isStubborn)
    await node1.script(`iptables -t mangle -A OUTPUT -d ${lost[0].privateAddress} -p tcp --dport 7946 -j DROP`);

  const restore = "belt restore backups --passphrase-file passphrase --steady 0";
  const { code, output } = await runShell(folder, restore, ["--yes"]);
  expect(code, output).toBe(isStubborn ? 3 : 0);
  expect(await engine()).toBe(before);
  if (isStubborn) {
    const [, fix] = /do not connect mg1 with node1.*(belt restart --engine node1)/s.exec(output) ?? [];
    expect(await runShell(folder, `${fix} && ${restore}`, ["--yes"]), output).toMatchObject({ code: 0 });
  }
  expect(await must(rig, "doctor")).toContain("containers find each other by name");
});
