import { writeFile } from "node:fs/promises";
import path from "node:path";
import type { Fixture } from "./files.ts";
import { listed, type Program } from "./program.ts";
import { openWorldRig, type WorldFixture } from "./world-rig.ts";

/** A cluster during or after a rotation. */
export interface RotationFixture extends WorldFixture, Fixture {
  /** What `belt volume key` printed before any rotation. */
  readonly volumeKey: string;
  /** What `belt keys --json` listed, if the rotation has ended. */
  readonly keys?: unknown;
}

const dayMs = 86_400_000;

const clusterFile = `version: 1
name: shop
provider: world
engine: { install: never }
swarm: { autolock: true }
groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: node1 }
`;

/** Lets a release replace a cluster's keys, and returns each state in which it can leave that work, by the fixture's name. */
export async function recordRotations(program: Program): Promise<Readonly<Record<string, RotationFixture>>> {
  await using rig = await openWorldRig(program);
  const { belt } = rig;
  await writeFile(path.join(rig.project, "cluster.yml"), clusterFile);
  await belt("up", "--yes");
  const before = { listed: await listed(belt), volumeKey: await belt("volume", "key") };
  const save = (): RotationFixture => ({ ...before, ...rig.save() });
  const found: Record<string, RotationFixture> = {};

  await rig.wait(dayMs);
  const start = rig.world().ledger.length;
  rig.watch(() => {
    const { machines, ledger } = rig.world();
    if (Object.values(machines).some(({ authorizedKeys }) => authorizedKeys.length > 1))
      found["rotation-killed-ssh"] ??= save();
    if (ledger.slice(start).some((entry) => entry.startsWith("restart "))) found["rotation-killed-ca"] ??= save();
  });
  await belt("rotate", "--all", "--now", "--yes");
  if (Object.keys(found).length < 2) throw new Error("the rotation added no SSH key, or restarted no engine");

  await belt("export", "shop.age", "--with-ca");
  await belt("backup", "--to", "backups", "--yes");
  found["rotation-done"] = { keys: JSON.parse(await belt("keys", "--json")).keys, ...save() };

  // Both CAs are trusted until `--finish`, and node1 misses the new keys.
  await rig.wait(dayMs);
  await belt("stop", "node1", "--yes");
  const { code, stderr } = await rig.run(["rotate", "ssh", "ca", "--yes"]);
  if (code !== 3) throw new Error(`the rotation without node1 ended with ${code}:\n${stderr}`);
  await belt("export", "shop.age", "--with-ca", "--overwrite");
  return { ...found, "rotation-pending": save() };
}
