import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect } from "vitest";
import { groupsOf } from "../in-world.ts";
import { JumpingClock } from "../jumping-clock.ts";
import { temporaryFolder } from "../temporary.ts";
import { runInProcess } from "./in-process.ts";
import { changeWorld } from "./state.ts";

const file = `version: 1
name: shop
provider: world
engine: { install: never, api: "off" }
watch: {}
${groupsOf("mg[1:3]", "node[1:2]")}`;

/** A simulated cluster with the stack `shop`, deployed twice, and a way to type commands. The file of tests calls `convertInRealTime`. */
export async function openShop() {
  const folder = await temporaryFolder();
  const write = (name: string, text: string) => writeFile(path.join(folder.path, name), text);
  const stack = (tag: number) => write("stack.yml", `services: { web: { image: "localhost:1/app:${tag}" } }\n`);
  await mkdir(path.join(folder.path, ".belt"));
  await write("cluster.yml", file);
  changeWorld(folder.path, () => ({ hasSwarmLabels: true }));
  const clock = new JumpingClock(Date.now());
  const env = { BELT_PASSPHRASE: "correct horse battery", PATH: process.env["PATH"] ?? "" };
  const run = (line: string, more = {}) =>
    runInProcess(folder.path, line.split(" "), { clock, traits: { hasPower: true }, env, ...more });
  const must = async (line: string) => {
    const { code, output } = await run(line);
    expect(code, `${line}\n${output}`).toBe(0);
  };
  await must("up --yes");
  for (const tag of [1, 2]) {
    await stack(tag);
    await must("stack deploy -c stack.yml shop");
  }
  return { ...folder, run, must, write, stack };
}
