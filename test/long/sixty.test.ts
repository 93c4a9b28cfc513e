import { writeFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { openRig } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const groups = `groups:
  managers: { role: manager, machines: "mg[1:3]" }
  workers: { role: worker, machines: "node[1:57]" }
`;

it("runs a service on 60 real machines, and scales down to 30 and back", { timeout: 1_800_000 }, async () => {
  await using rig = await openRig("sixty", groups);
  await using folder = await temporaryFolder();
  const belt = async (...words: string[]) => {
    const { code, stdout, stderr } = await rig.belt(...words);
    expect(code, `${stdout}${stderr}`).toBe(0);
  };
  const untilRunsOn = async (count: number) => {
    const names = (await rig.list()).map(({ name }) => name);
    expect(names).toHaveLength(count);
    const machines = await Promise.all(names.map(rig.machine));
    const without = async () => {
      const containers = await Promise.all(machines.map((machine) => machine.containers()));
      return names.filter((_, index) => containers[index].length !== 1);
    };
    await expect.poll(without, { timeout: 180_000, interval: 2000 }).toEqual([]);
    // The machines share this host's cores, so they are slow when all are asked at once.
    await belt("status", "--check", "--answer-timeout", "60s");
  };
  await belt("up", "--yes");
  const image = "localhost:1/box:1";
  await belt("--host", "mg1", "docker", "import", await busyboxTar(folder.path), image);
  await belt("--host", "mg1", "docker", "save", "-o", `${folder.path}/box.tar`, image);
  await belt("push", "--input", `${folder.path}/box.tar`);
  const service = {
    image,
    command: ["/bin/busybox", "sleep", "1d"],
    stop_signal: "SIGKILL",
    deploy: { mode: "global" },
  };
  await writeFile(`${folder.path}/stack.yml`, JSON.stringify({ version: "3.9", services: { agent: service } }));
  await belt("stack", "deploy", "-c", `${folder.path}/stack.yml`, "all");
  await untilRunsOn(60);
  await belt("scale", "workers=27", "--yes");
  await untilRunsOn(30);
  await belt("scale", "workers=57", "--yes");
  await untilRunsOn(60);
});
