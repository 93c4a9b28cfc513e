import path from "node:path";
import { expect } from "vitest";
import { busyboxTar } from "./busybox-image.ts";
import type { Rig } from "./rig.ts";
import { temporaryFolder } from "./temporary.ts";

const image = "localhost:1/idle";

/** Gives machines the image of {@link createIdle}. */
export async function loadIdleImage(rig: Rig, names: readonly string[]): Promise<void> {
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  for (const name of names) {
    const copied = await rig.belt("scp", tar, `${name}:/root/${path.basename(tar)}`);
    expect(copied.code, copied.stderr).toBe(0);
    await (await rig.machine(name)).run("docker", "import", `/root/${path.basename(tar)}`, image);
  }
}

/** Runs docker on mg1, and gives what it prints. */
export async function docker(rig: Rig, ...words: readonly string[]): Promise<string> {
  return (await (await rig.machine("mg1")).run("docker", ...words)).trim();
}

/** Creates a service of one task that does nothing, and waits until it runs. */
export async function createIdle(rig: Rig, name: string, ...options: readonly string[]): Promise<void> {
  const fixed = ["--detach", "--no-resolve-image", "--stop-grace-period=1s", "--restart-delay=1s", "--name", name];
  await docker(rig, "service", "create", ...fixed, ...options, image, "/bin/busybox", "sleep", "9999");
  await untilRunning(rig, name);
}

/** Waits until a service's task runs on a node that is ready. */
export async function untilRunning(rig: Rig, name: string): Promise<void> {
  const tasks = () => docker(rig, "service", "ps", "-f", "desired-state=running", "--format={{.CurrentState}}", name);
  await expect.poll(tasks, { timeout: 90_000, interval: 500 }).toMatch(/^Running/);
}

/** What the swarm says of a machine's present node, by a template of `docker node inspect`. */
export async function nodeOf(rig: Rig, name: string, template = "{{.ID}}"): Promise<string> {
  const id = await (await rig.machine(name)).run("docker", "info", "-f", "{{.Swarm.NodeID}}");
  return await docker(rig, "node", "inspect", "-f", template, id.trim());
}
