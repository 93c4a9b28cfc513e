import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import type { Connect } from "../../src/ssh/connection.ts";
import type { Clock } from "../../src/util/async/clock.ts";
import { withDeadline } from "../../src/util/async/deadline.ts";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { worldProvider } from "../support/world/provider.ts";
import { aGivenHost } from "../support/world.ts";

const file = `version: 1\nname: shop\nprovider: world\nengine: { install: never, api: "off" }\n${groupsOf("mg1", "node1")}`;

/** How long hosts take to greet, then to log in, and for each command or socket, in milliseconds. */
interface Pace {
  readonly tookMs?: number;
  readonly loginMs?: number;
  readonly answerMs?: number;
}

function slowed(connect: Connect, clock: Clock, { tookMs = 0, loginMs = 0, answerMs = 0 }: Pace): Connect {
  return async (target, signal, onWaiting, onProgress) => {
    await clock.sleep(tookMs, signal);
    onProgress?.();
    await clock.sleep(loginMs, signal);
    const connection = await connect(target, signal, onWaiting);
    return {
      ...connection,
      exec: (argv, options) =>
        withDeadline({ ms: options.deadlineMs ?? 60_000, what: "no end" }, clock, options.signal, async (inner) => {
          await clock.sleep(answerMs, inner);
          return await connection.exec(argv, options);
        }),
      openSocket: async (socket, inner) => {
        await clock.sleep(answerMs, inner);
        return await connection.openSocket(socket, inner);
      },
    };
  };
}

async function openUp() {
  const folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "cluster.yml"), file);
  const clock = new JumpingClock(Date.now());
  const run = async (line: string, pace: Pace = {}, more = {}) => {
    const from = clock.elapsed();
    const link = (connect: Connect) => slowed(connect, clock, pace);
    const ended = await runInProcess(folder.path, line.split(" "), { clock, link, ...more });
    return { ...ended, tookMs: clock.elapsed() - from };
  };
  expect((await run("up --yes")).code).toBe(0);
  return { run, clock, folder: folder.path, [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose]() };
}

/** The lines of `belt doctor` about the cluster that are neither ok nor a warning. */
function doubts(output: string): readonly string[] {
  return (
    output.match(/^(?:unknown|problem) +(?:cluster|nodes|engines|disks|clocks|cert|ports|cont|overlay|names).*/gm) ?? []
  );
}

it("waits by itself for hosts that are alive and slow", async () => {
  await using cluster = await openUp();
  const pace = { tookMs: 1000, loginMs: 7000, answerMs: 8000 };
  expect(await cluster.run("status --check", pace)).toMatchObject({ code: 0 });
  const { output } = await cluster.run("doctor", pace);
  expect(output).toMatch(/^ok +clocks/m);
  expect(doubts(output)).toEqual([]);
  expect((await cluster.run("up --yes", pace)).output).toContain("Nothing changed");
});

it("names --answer-timeout for hosts that say nothing in time, and waits for them with it", async () => {
  await using cluster = await openUp();
  const pace = { tookMs: 70_000 };
  const { output } = await cluster.run("doctor", pace);
  expect(output).toMatch(/^unknown +nodes .* within 4 s \(to wait longer, use --answer-timeout\)/m);
  expect(doubts(output).filter((line) => line.startsWith("problem"))).toEqual([]);
  const patient = await cluster.run("doctor --answer-timeout 2m", pace);
  expect(patient.output).toMatch(/^ok +overlay/m);
  expect(doubts(patient.output)).toEqual([]);
  expect((await cluster.run("status", pace, { env: { BELT_ANSWER_TIMEOUT: "90" } })).code).toBe(0);
  expect((await cluster.run("--answer-timeout 5s status", pace, { env: { BELT_ANSWER_TIMEOUT: "90" } })).code).toBe(6);
});

it.each([
  ["says nothing", { tookMs: 1e9 }, 6000],
  ["greets at once, then hangs", { loginMs: 1e9 }, 6000],
  ["is slow, then hangs", { tookMs: 1000, loginMs: 8000, answerMs: 1e9 }, 200_000],
])("status gives up on a manager that %s", async (_, pace, mostMs) => {
  await using cluster = await openUp();
  const { code, tookMs } = await cluster.run("status", pace);
  expect(code).toBe(6);
  expect(tookMs).toBeLessThan(mostMs);
});

it("up reports no change for an existing host that was late for the list", async () => {
  await using cluster = await openUp();
  const world = async () => {
    const plugin = worldProvider(cluster.folder, {}, { now: () => cluster.clock.now() });
    const open = async (...args: Parameters<typeof plugin.open>) => {
      const provider = await plugin.open(...args);
      const late = { given: aGivenHost({}), state: { kind: "failed", reason: "no answer", waitedMs: 6000 } } as const;
      const list: typeof provider.list = async (id, signal) =>
        (await provider.list(id, signal)).map((one) => (one.name === "node1" ? { ...one, ...late } : one));
      return { ...provider, list };
    };
    return { ...plugin, open };
  };
  expect((await cluster.run("up --yes", {}, { providers: { world } })).output).toContain("Nothing changed");
});

it.each([
  ["status --answer-timeout soon", {}, '--answer-timeout: "soon" is not a duration'],
  ["status --answer-timeout 2h", {}, "of at most an hour"],
  ["status", { BELT_ANSWER_TIMEOUT: "-1" }, 'BELT_ANSWER_TIMEOUT: "-1" is not a duration'],
])("refuses %s with %o", async (line, env, message) => {
  await using folder = await temporaryFolder();
  const ended = await runInProcess(folder.path, line.split(" "), { clock: new JumpingClock(0), env });
  expect(ended).toEqual({ code: 2, output: expect.stringContaining(message) });
});
