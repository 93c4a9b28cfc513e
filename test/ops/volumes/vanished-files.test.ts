import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { scriptSource } from "../../../src/core/hosts/steps/script.ts";
import { filesScript } from "../../../src/ops/volumes/backup/draft.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const gone = "error: lstat _data/a: no such file or directory";
const warning = "Warning: at least one source file could not be read";

it.skipIf(process.platform !== "linux").each([
  ["a vanished file", [gone, warning], true, true],
  ["a vanished file in an idle volume", [gone, warning], false, false],
  ["a read error among vanished files", [gone, "error: read _data/b: input/output error", warning], true, false],
  ["a read error in a file named like the cause", [`${gone}: input/output error`, warning], true, false],
  ["a read error in a file whose name has two lines", [gone, `${warning}: input/output error`, warning], true, false],
  ["a file that the store lacks", ["error: tree 1f could not be loaded; open: no such file or directory"], true, false],
  ["an error without a cause", [warning], true, false],
])("restic's exit code 3 after %s", async (_, lines, isLive, isWhole) => {
  await using folder = await temporaryFolder();
  const standIns = 'sync() { :; }; backup() { echo "snapshot 0123abcd saved"; echo "$errors" >&2; return 3; }';
  const input = scriptSource({ title: "back up", text: `${standIns}\n${filesScript("backup", folder.path, isLive)}` });
  const { status, stdout } = spawnSync("sh", { input, env: { job: folder.path, errors: lines.join("\n") } });
  expect([status === 0, String(stdout).includes("belt.id=0123abcd")]).toEqual([isWhole, isWhole]);
});
