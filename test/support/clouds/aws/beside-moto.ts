import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { afterAll, expect, test } from "vitest";
import { type Moto, startMoto } from "./moto.ts";
import type { Ending, Message } from "./moto-runner.ts";

/** A test that moto cannot pass. It still runs, and counts as skipped only while it fails in this way. */
export interface Unsupported {
  /** The end of the test's name. */
  readonly name: string;
  readonly reason: string;
  readonly failure: RegExp;
}

const program = process.env["BELT_TEST_MOTO"] ?? "moto_server";
const needs =
  "needs moto_server in the PATH, or named by BELT_TEST_MOTO: micromamba create -p DIR -c conda-forge moto flask flask-cors";
const timeout = 10 * 60_000;
const insideVariable = "BELT_TEST_BESIDE_MOTO";

/**
 * Declares the tests of a file that needs moto. moto invents real public addresses, so the file runs a second time, in a network
 * namespace with nothing but loopback. `declare` is called only there; here, a test of the same name reports each result.
 */
export async function besideMoto(
  file: string,
  declare: (moto: Moto) => void,
  unsupported: readonly Unsupported[] = [],
): Promise<void> {
  if (process.env[insideVariable]) {
    const moto = await startMoto(program);
    afterAll(() => moto[Symbol.asyncDispose]());
    declare(moto);
  } else if (spawnSync(program, ["--help"]).status === 0) await mirror(file, unsupported);
  else test("runs beside moto", ({ skip }) => skip(needs));
}

async function mirror(file: string, unsupported: readonly Unsupported[]): Promise<void> {
  const run = runInside(file);
  const first = await run.message(0);
  if (!("names" in first) || first.names.length === 0) throw new Error((await run.end()).join("\n"));
  const { names } = first;
  afterAll(async () => {
    expect(await run.end(), "failures outside the tests").toEqual([]);
    const unknown = unsupported.filter((one) => !names.some((name) => name.endsWith(one.name)));
    expect(unknown, "unsupported tests that do not exist").toEqual([]);
  }, timeout);
  for (const [index, name] of names.entries())
    test(name, { timeout: 2 * timeout }, async ({ skip }) => {
      const { state, errors } = (await run.message(index + 1)) as Ending;
      const known = unsupported.find((one) => name.endsWith(one.name));
      if (known) {
        expect(errors.join("\n"), `it should fail, because ${known.reason}`).toMatch(known.failure);
        skip(known.reason);
      }
      if (state !== "passed") throw new Error(errors.join("\n") || `it was ${state} beside moto`);
    });
}

/** Starts the runner. All processes of the namespace end with it, and it ends with this process. */
function runInside(file: string) {
  const runner = [process.execPath, path.join(import.meta.dirname, "moto-runner.ts"), file, String(timeout)];
  const inside = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh", ...runner];
  const child = spawn("unshare", ["--net", "--pid", "--mount-proc", "--kill-child", ...inside], {
    env: { PATH: process.env["PATH"], TMPDIR: tmpdir(), NO_COLOR: "1", BELT_TEST_MOTO: program, [insideVariable]: "1" },
    stdio: ["pipe", "inherit", "pipe", "pipe"],
  });
  // moto logs every call, so only the end is of use.
  let log = "";
  child.stderr?.on("data", (chunk) => {
    log = `${log}${chunk}`.slice(-4000);
  });
  const messages: Message[] = [];
  const lines = createInterface(child.stdio[3] as Readable).on("line", (line) => messages.push(JSON.parse(line)));
  const closed = once(child, "close").then(() => "closed");
  const endedEarly = (): string => `the tests beside moto ended early:\n${log}`;
  return {
    message: async (index: number): Promise<Message> => {
      while (messages.length <= index)
        if ((await Promise.race([once(lines, "line"), closed])) === "closed") throw new Error(endedEarly());
      return messages[index] as Message;
    },
    /** Resolves with the failures that belong to no test. */
    end: async (): Promise<readonly string[]> => {
      await closed;
      const last = messages.at(-1);
      return last && "state" in last && last.state === "ended" ? last.errors : [endedEarly()];
    },
  };
}
