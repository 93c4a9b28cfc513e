import { spawn } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { readSwarmState } from "../../../src/core/hosts/swarm-state.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import { ScriptedConnection } from "../../support/scripted-connection.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const { signal } = new AbortController();

/** Copies the state of an engine that goes on in the middle of the first copies, as its host sees to after some seconds. */
async function copyWith(slowCopies: number): Promise<{ readonly pauses: number; readonly failure: string }> {
  await using folder = await temporaryFolder();
  const at = (name: string): string => path.join(folder.path, name);
  for (const name of ["bin", "swarm/raft", "swarm/certificates"]) await mkdir(at(name), { recursive: true });
  await writeFile(at("swarm/raft/log"), "entries");
  const engine = spawn("sleep", ["600"]);
  const programs = {
    systemctl: `echo MainPID=${engine.pid}`,
    "systemd-run": `echo pause >>${at("pauses")}`,
    sleep: "exec /bin/sleep 0.01",
    find: `[ $(wc -l <${at("pauses")}) -gt ${slowCopies} ] || kill -CONT ${engine.pid}\nexec /usr/bin/find "$@"`,
  };
  for (const [name, text] of Object.entries(programs))
    await writeFile(at(`bin/${name}`), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  const connection = new ScriptedConnection([]);
  connection.exec = async (argv, { stdin }) => {
    const env = { PATH: `${at("bin")}:/usr/bin:/bin` };
    const { code, stdout, stderr } = await runProcess(argv, {
      signal,
      env,
      ...(stdin ? { stdin: String(stdin) } : {}),
    });
    return { code: code ?? 1, stdout, stderr };
  };
  const failure = await readSwarmState(connection, folder.path, signal).then(() => "", String);
  engine.kill("SIGKILL");
  return { pauses: (await readFile(at("pauses"), "utf8")).trim().split("\n").length, failure };
}

it("the state of a manager is copied again where its host was too busy to copy it in one pause, and not for ever", async () => {
  expect(await copyWith(0)).toEqual({ pauses: 1, failure: "" });
  expect(await copyWith(2)).toEqual({ pauses: 3, failure: "" });
  expect(await copyWith(9)).toEqual({ pauses: 4, failure: expect.stringContaining("copying took too long") });
});
