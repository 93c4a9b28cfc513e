import { copyFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { folderOf, must, patiently } from "../support/database.ts";
import { givenScene, localScene } from "../support/faults.ts";
import { runShell, startBelt } from "../support/rig.ts";

const notes = `${folderOf("data")}/notes`;

it.for([
  ["a machine with a power switch", () => localScene("vol-lost"), /: (belt stop node1 && .*)/],
  ["an existing host", givenScene, /: switch node1 off, then run (belt release node1 .*)/],
])("a move is called off as advised, if its service has written on %s that is lost", async ([_, open, advice]) => {
  await using scene = await open();
  const { folder, mg1, node1 } = scene;
  const rig = { belt: (...words) => startBelt(folder, words).ended };
  const tar = await busyboxTar(folder);
  for (const machine of [mg1, node1]) {
    await copyFile(tar, await machine.pathOf("/root/image.tar"));
    await machine.script("docker import /root/image.tar localhost:1/busybox");
  }
  // It is healthy only where it first ran, so the move keeps waiting for it.
  await mg1.script(`docker service create -q --no-resolve-image --name app --mount src=data,dst=/data --env 'NODE={{.Node.ID}}' \\
    --constraint node.hostname==$(hostname) --stop-grace-period 1s --update-monitor 1s --health-interval 1s --health-start-period 1h \\
    --health-cmd 'head -1 /data/notes | grep -q $NODE' localhost:1/busybox sh -c 'echo $NODE >>/data/notes; exec sleep 9999'`);
  const line = await mg1.script(`cat ${notes}`);
  const moving = startBelt(folder, ["volume", "move", "data", "node1"]);
  try {
    await expect.poll(() => node1.script(`grep -c . ${notes} || :`), patiently).toBe("2\n");
  } finally {
    moving.kill();
  }
  await moving.ended;
  await node1.script("iptables -I INPUT ! -i lo -j DROP");
  await expect.poll(() => mg1.script("docker node ls"), patiently).toContain("Down");

  const said = await must(rig, "volume move data mg1 --allow-data-loss", 4);
  expect(said).toMatch(advice);
  if (open === givenScene) await node1.kill();
  const { code, output } = await runShell(folder, advice.exec(said)[1], ["--yes"]);
  expect(code, output).toBe(0);
  expect(await mg1.script(`cat ${notes}`)).toBe(line + line);
  expect(await mg1.script("docker service ls")).toContain("1/1");
});
