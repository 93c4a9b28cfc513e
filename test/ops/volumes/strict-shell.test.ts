import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { afterAll, describe, expect, it } from "vitest";
import { strictCommand } from "../../../src/ops/volumes/backup/strict-shell.ts";
import { thisHost } from "../../support/needs.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const folder = await temporaryFolder();
await writeFile(`${folder.path}/dump`, '#!/bin/sh\necho rows; [ "$1" != bad ] || { echo refused >&2; exit 3; }', {
  mode: 0o755,
});
afterAll(() => folder[Symbol.asyncDispose]());

describe.each(["dash", "bash", "busybox"].filter((one) => thisHost().hasProgram(one)))(
  "a label's command in %s",
  (shell) => {
    const env = { PATH: `${folder.path}:${process.env["PATH"]}`, DB: "bad" };
    const run = (args: readonly string[]) =>
      spawnSync(shell, args, { argv0: "sh", env, cwd: folder.path, input: "input\n", encoding: "utf8" });
    // Also where the shell has pipefail, the rewriting alone must do.
    const strict = (command: string) =>
      run(
        strictCommand(command)
          .slice(1)
          .map((one) => one.replaceAll("set -o pipefail", "false")),
      );

    it.each([
      "dump bad | gzip",
      "cat | dump bad |\n cat | cat # comment",
      "dump bad; dump",
      "dump bad >f && cat f; rm f",
      "dump bad | cat; echo $?",
      "(dump bad; echo end) | cat",
      "{ dump bad | cat; } | cat",
      "set -e; exec dump bad | cat",
      "for db in bad good; do X=1 dump $db; done",
      "if true; then dump bad | cat; else :; fi",
      "case $DB in a|bad) dump bad | cat ;; *) : ;; esac",
      'echo "$(dump bad | cat)"',
      "f() { dump bad | cat; }; f",
      "false || dump bad | cat",
      "dump bad | cat || exit 3",
      "sh -c 'dump bad | cat'",
      'sh -ec "dump \\"$DB\\" | cat"',
      "dump bad <<END | cat\na | b\nEND",
      "dump bad | cat; code=$?; rm -f f; exit $code",
      "dump bad & wait",
    ])("fails: %s", (command) => {
      expect(strict(command)).toMatchObject({ status: 3, stderr: expect.stringContaining("refused") });
    });

    it.each([
      "cat | gzip | gunzip",
      "dump bad || dump",
      "{ dump bad; } || true",
      "dump bad | cat || true",
      `echo 'a|b' "c | d;" e\\|f $((1|2)) \${X:-a|b} \`echo g | cat\` a#b $# >| f; cat f`,
      "yes | head -n 1",
      "rm nothing; dump",
      "cd /; X=1; export Y=2; echo $X $Y; pwd",
      "set -eu; [ -f nothing ] && dump bad; dump | cat",
      "echo a | grep -q b && echo found; dump",
      "x=$(echo a | grep b | cat); dump",
      "if dump bad | grep -q x; then :; fi; ! dump bad",
      "until dump $DB; do DB=good; done",
      "for db in bad good; do dump $db && break; done",
      "echo a b | while read x y; do echo $y; done 2>&1",
      "cat <<'END' | cat\nit's | $X\nEND\necho after",
      "trap 'echo bye' EXIT; dump | cat",
      "exec 9>lock; dump | cat",
      "exec dump",
      "# comment\ndump \\\n good;\n",
      `sh -c 'echo "$1" | cat' sh one`,
      `sh -c "echo '$DB' \\$DB | cat"`,
    ])("works as it is: %s", (command) => {
      const same = { status: 0, stdout: run(["-c", command]).stdout };
      expect([strict(command), run(strictCommand(command).slice(1))]).toMatchObject([same, same]);
    });

    it.each([
      ["./all", "#!/bin/sh\ndump bad | cat", true],
      ["env A=1 all", "#!/usr/bin/env bash\nset -e\ndump bad |\ncat", true],
      ["sh -e all.sh", "dump bad | cat", true],
      [`cd ..; sh -c '${folder.path.split("/").at(-1)}/all'`, "#!/bin/sh\ndump bad\necho end", true],
      ["all", "#!/bin/bash\nset -euo pipefail\ndump | cat\necho end", false],
      ["all | gzip | gunzip", "#!/bin/sh\n# a | b\ndump || exit", false],
    ])("says whether a script may hide a failure: %s, %j", async (command, text, warns) => {
      for (const name of ["all", "all.sh"]) await writeFile(`${folder.path}/${name}`, text, { mode: 0o755 });
      const { status, stderr } = run(strictCommand(command).slice(1));
      expect([status, stderr.includes("may go unnoticed")]).toEqual([0, warns]);
    });

    it("warns of a failure that may be harmless", () => {
      expect(strict("rm nothing; dump").stderr).toContain("belt: rm exited with code 1");
    });
  },
);

it.each(["eval 'false | cat'", "rows=`false | cat`"])("%s fails, or warns that it cannot be checked", (command) => {
  const { status, stderr } = spawnSync("dash", strictCommand(command).slice(1), { encoding: "utf8" });
  expect(status !== 0 || stderr.includes("cannot be checked")).toBe(true);
});
