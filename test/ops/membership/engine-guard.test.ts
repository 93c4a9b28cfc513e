import { execFileSync } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { hasLargeSnapshot } from "../../../src/ops/membership/engine-guard.ts";
import { temporaryFolder } from "../../support/temporary.ts";

it.each([
  [4 * 2 ** 20, false],
  [4 * 2 ** 20 + 1, true],
])("a copy of a state with a long log and a snapshot of %i bytes has a large one: %s", async (bytes, isLarge) => {
  await using folder = await temporaryFolder();
  const files = {
    "swarm/raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal": 6_000_001,
    "swarm/raft/snap-v3-encrypted/0000000000000002-0000000000002710.snap": bytes,
  };
  for (const [name, size] of Object.entries(files)) {
    await mkdir(path.dirname(path.join(folder.path, name)), { recursive: true });
    await writeFile(path.join(folder.path, name), Buffer.alloc(size, "7"));
  }
  expect(hasLargeSnapshot(execFileSync("tar", ["-czC", folder.path, ...Object.keys(files)]))).toBe(isLarge);
});
