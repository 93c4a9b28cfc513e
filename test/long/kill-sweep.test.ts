import { existsSync, readFileSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import {
  type Ended,
  endingOf,
  managersAndWorkers,
  openRig,
  type Program,
  program,
  type Rig,
  startBelt,
} from "../support/rig.ts";
import { seed, seeded } from "../support/seeded.ts";

/** Two points each; a run that ends before its point counts for nothing. */
const rounds = 12;
const points: string[] = [];

afterAll(() => {
  process.stdout.write(`kill sweep on real machines: seed ${seed}, ${points.length} points: ${points.join("; ")}\n`);
});

function linesOf(file: string): readonly string[] {
  return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
}

const traceOf = ({ state }: Rig): string => path.resolve(state, "../../trace");

/** Runs belt under strace, which can kill it as soon as a line is on the disk, and leaves alone what belt starts. */
function traced(rig: Rig, words: readonly string[], more: readonly string[]): Promise<Ended> {
  const journal = ["-P", path.join(rig.state, "journal"), "-e", "trace=fsync", ...more];
  const tested: Program = ["strace", "-f", "-b", "execve", "-qq", "-o", traceOf(rig), ...journal];
  // One thread for files, so that strace's count, which is each thread's own, is the process's.
  const env = { UV_THREADPOOL_SIZE: "1" };
  return startBelt(path.resolve(rig.state, "../.."), words, { tested: [...tested, ...program], env }).ended;
}

/** How often a run that nobody kills has to wait for the disk to have its journal. */
async function writesOf(rig: Rig, ...words: readonly string[]): Promise<number> {
  const ended = await traced(rig, words, []);
  expect(ended.code, ended.stderr).toBe(0);
  return linesOf(traceOf(rig)).filter((line) => line.includes(" fsync(")).length;
}

/** Kills a run when it has written so often; tells the last line of its journal, or nothing if it ended before. */
async function killAt(rig: Rig, write: number, ...words: readonly string[]): Promise<string | undefined> {
  const ended = await traced(rig, words, ["-e", `inject=fsync:signal=KILL:when=${write}`]);
  return ended.code === null ? linesOf(path.join(rig.state, "journal")).at(-1) : undefined;
}

function nameOf(line: string): string {
  const { kind, operation = "", on = "", seq = "" } = JSON.parse(line);
  return [kind, operation, on || seq].filter((word) => word !== "").join(" ");
}

async function expectWhole(rig: Rig): Promise<void> {
  const names = ["mg1", "node1", "node2"];
  expect(await readdir(path.join(await rig.folder(), "machines"))).toEqual(names);
  const manager = await rig.machine("mg1");
  const nodes = () => manager.script("docker node ls --format '{{.Hostname}} {{.Status}}' | sort");
  await expect.poll(nodes).toBe(names.map((name) => `${name} Ready\n`).join(""));
}

describe("belt killed at points of its journal that a seed chose, on real machines", () => {
  const random = seeded(seed);
  const chosen = Array.from({ length: rounds }, (_, round) => ({ round, up: random(), down: random() }));
  let [upWrites, downWrites] = [0, 0];

  it("has so many points when nobody kills it", async () => {
    await using rig = await openRig("ks-whole", managersAndWorkers(2));
    upWrites = await writesOf(rig, "up", "--yes");
    downWrites = await writesOf(rig, "down", "ks-whole", "--yes");
    expect(upWrites).toBeGreaterThan(10);
    expect(downWrites).toBeGreaterThan(3);
  });

  it.for(chosen)("goes on with the same command, up and down (round $round)", async ({ up, down }) => {
    await using rig = await openRig("ks-killed", managersAndWorkers(2));
    const journal = path.join(rig.state, "journal");
    const first = await killAt(rig, 1 + Math.floor(up * upWrites), "up", "--yes");
    if (first !== undefined) points.push(`up, ${nameOf(first)}`);
    const keys =
      existsSync(path.join(rig.state, "keys/ca.pem")) && (await readFile(path.join(rig.state, "keys/ssh"), "utf8"));
    const again = await rig.up();
    expect([again.code, endingOf(again)], again.stderr).toEqual([0, expect.stringMatching(/^(done|unchanged)$/)]);
    if (keys) expect(await readFile(path.join(rig.state, "keys/ssh"), "utf8")).toBe(keys);
    await expectWhole(rig);
    const provider = await rig.folder();
    const second = await killAt(rig, 1 + Math.floor(down * downWrites), "down", "ks-killed", "--yes");
    if (second !== undefined) points.push(`down, ${nameOf(second)}`);
    if (existsSync(journal)) expect((await rig.belt("down", "ks-killed", "--yes")).code).toBe(0);
    for (const left of [provider, journal, path.join(rig.state, "keys")]) expect(existsSync(left), left).toBe(false);
  });

  it("was killed at nearly as many points as there were chances", () => {
    expect(points.length).toBeGreaterThanOrEqual(2 * rounds - 4);
  });
});
