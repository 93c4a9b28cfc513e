import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFile, readlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { endingOf, openRig, type Rig } from "../support/rig.ts";

let rig: Rig;
beforeAll(async () => {
  const groups =
    "groups:\n  managers: { role: manager, machines: mg1 }\n  workers: { role: worker, machines: node1 }\n";
  rig = await openRig("mishaps", groups);
  expect(endingOf(await rig.up())).toBe("done");
});
afterAll(async () => await rig?.[Symbol.asyncDispose]());

it("belt scp copies both ways where the login shell prints a greeting", async () => {
  const machine = await rig.machine("node1");
  await machine.script(`sed -i '1i echo Welcome; printf "3 updates"' /root/.bashrc`);
  const folder = path.resolve(rig.state, "../..");
  const content = randomBytes(300_000);
  await writeFile(path.join(folder, "sent"), content);
  expect(await rig.belt("scp", "sent", "node1:/tmp/there")).toMatchObject({ code: 0, stderr: "" });
  expect(await rig.belt("scp", "node1:/tmp/there", "back")).toMatchObject({ code: 0, stderr: "" });
  expect((await readFile(path.join(folder, "back"))).equals(content)).toBe(true);
  expect(await rig.belt("scp", "node1:/missing", ".")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("No such file"),
  });
});

it("belt up restores a bridge that was deleted under running machines", async () => {
  const [{ id }] = await rig.list();
  const bridge = path.basename(await readlink(`/sys/class/net/${id}/master`));
  execFileSync("ip", ["link", "delete", bridge]);
  expect((await rig.belt("plan")).stdout).toContain(`restore the bridge ${bridge} on this host, for mg1,node1`);
  const run = await rig.up();
  expect(endingOf(run), run.stdout).toBe("done");
  expect((await rig.list()).map(({ node }) => node?.status)).toEqual(["ready", "ready"]);
  expect(endingOf(await rig.up())).toBe("unchanged");
});
