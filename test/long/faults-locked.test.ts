import { afterAll, beforeAll, expect, it } from "vitest";
import { endingOf, openRig, type Rig } from "../support/rig.ts";

const file =
  'swarm: { autolock: true }\nrollout: { hold: 1s }\ngroups:\n  managers: { role: manager, machines: "mg[1:3]" }\n';
let rig: Rig;

const on = async (name: string, script: string) => (await (await rig.machine(name)).script(script)).trim();
const onAll = (script: string) => Promise.all(["mg1", "mg2", "mg3"].map((name) => on(name, script)));
const states = () => onAll("docker info -f '{{.Debug}} {{.Swarm.LocalNodeState}}'");

async function belt(line: string): Promise<{ readonly code: unknown; readonly text: string }> {
  const { code, stdout, stderr } = await rig.belt(...line.split(" "));
  return { code, text: `${stdout}\n${stderr}` };
}

beforeAll(async () => {
  rig = await openRig("shut-out", file);
  expect(endingOf(await rig.up())).toBe("done");
});
afterAll(() => rig[Symbol.asyncDispose]());

it("undoes a setting that keeps a manager out of the swarm while its engine runs", async () => {
  await on(
    "mg3",
    `cat >/root/block <<'END'
rule='INPUT ! -i lo -p tcp -m multiport --ports 2377 -j DROP'
iptables -D $rule
! grep -q debug /etc/docker/daemon.json || iptables -I $rule
END
mkdir -p /etc/systemd/system/docker.service.d
printf '[Service]\\nExecStartPre=/bin/sh /root/block\\n' >/etc/systemd/system/docker.service.d/block.conf
systemctl daemon-reload`,
  );
  await rig.describe(`engine: { daemon: { debug: true } }\n${file}`);
  const up = await belt("up --yes");
  expect.soft(up.text).toContain("belt rollout undo");
  expect.soft(up.text).not.toContain("Check that the engine is running");
  const undo = await belt("rollout undo --yes");
  expect(undo.code, undo.text).toBe(0);
  expect(await states()).toEqual(Array(3).fill("false active"));
  await rig.describe(file);
}, 400_000);

it("advises to unlock all managers when all are locked, also after one was unlocked alone", async () => {
  await onAll("systemctl reset-failed docker; systemctl restart docker");
  const status = await belt("status");
  expect.soft(status.text).toContain("mg[1:3] wait for the unlock key");
  expect.soft(status.text).not.toMatch(/swarm unlock '?mg/);
  const one = await belt("swarm unlock mg2");
  expect.soft(one.text).toMatch(/mg2 accepted the unlock key.*are still locked.*: belt swarm unlock$/ms);
  const all = await belt("swarm unlock");
  const logs = await onAll("journalctl -u docker.service -o short-precise --no-pager --since -3min");
  expect(all.code, [all.text, ...logs].join("\n\n")).toBe(0);
  await expect.poll(states, { timeout: 30_000 }).toEqual(Array(3).fill("false active"));
});
