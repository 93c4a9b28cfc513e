import { mkdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { FakeClock } from "../support/clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { readWorld } from "../support/world/state.ts";

const fileWith = (machines: string): string =>
  `version: 1\nname: shop\nprovider: world\ngroups:\n  boxes: { role: bare, machines: "${machines}" }\n`;

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let checkout: string;
/** A cluster `shop` that lives, and a checkout with its file, but without its `.belt`. */
beforeEach(async () => {
  folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  await writeFile(path.join(folder.path, "cluster.yml"), fileWith("box[1:2]"));
  expect(await belt("up --yes")).toMatchObject({ code: 0 });
  checkout = path.join(folder.path, "checkout");
  await mkdir(path.join(checkout, ".belt"), { recursive: true });
  await writeFile(path.join(checkout, "cluster.yml"), fileWith("new1"));
});

const belt = (line: string, options: { readonly cwd?: string; readonly answers?: readonly string[] } = {}) =>
  runInProcess(folder.path, line.split(" "), { clock: new FakeClock(), ...options });
const machines = () => Object.keys(readWorld(folder.path).machines).sort();

describe("a new cluster with the name of one that lives", () => {
  it.each(["up --yes", "up", "up --json --yes"])(
    "is refused with a way out, and nothing is made: belt %s",
    async (line) => {
      for (const _again of [1, 2]) {
        const { code, output } = await belt(line, { cwd: checkout });
        expect([code, output]).toEqual([
          4,
          expect.stringContaining(
            "world already has a cluster named shop, which this folder does not manage: box[1:2]",
          ),
        ]);
        expect(output).toMatch(/belt refresh --id \w{32}.*--allow-same-name/s);
      }
      expect(machines()).toEqual(["box1", "box2"]);
    },
  );

  it("is not created by a reviewed plan either", async () => {
    expect(await belt("plan --out plan.json", { cwd: checkout })).toMatchObject({ code: 0 });
    expect(await belt("up --plan plan.json", { cwd: checkout })).toMatchObject({ code: 4 });
    expect(machines()).toEqual(["box1", "box2"]);
  });

  it("is asked about on a terminal, with the machines of the other one", async () => {
    const { code, output } = await belt("up", { cwd: checkout, answers: ["no"] });
    expect([code, output]).toEqual([1, expect.stringMatching(/box\[1:2\].*Create a second cluster named shop\? /s)]);
    expect(machines()).toEqual(["box1", "box2"]);
    expect(await belt("up", { cwd: checkout, answers: ["yes", "yes"] })).toMatchObject({ code: 0 });
    expect(machines()).toEqual(["box1", "box2", "new1"]);
  });

  it("is created with --allow-same-name, and is no question afterwards", async () => {
    expect(await belt("up --yes --allow-same-name", { cwd: checkout })).toMatchObject({ code: 0 });
    expect(await belt("up --yes", { cwd: checkout })).toMatchObject({ code: 0 });
    expect(machines()).toEqual(["box1", "box2", "new1"]);
  });

  it("is the way to remove the other one, if that was lost", async () => {
    const { output } = await belt("up --yes", { cwd: checkout });
    const [refresh = ""] = /refresh --id \w+/.exec(output) ?? [];
    expect(await belt(refresh, { cwd: checkout })).toMatchObject({ code: 0 });
    expect(await belt("down shop --yes", { cwd: checkout })).toMatchObject({ code: 0 });
    expect(machines()).toEqual([]);
    expect(await belt("up --yes", { cwd: checkout })).toMatchObject({ code: 0 });
  });
});

it("leads back to the machines whose keys are still here, before it asks anything", async () => {
  await rm(path.join(folder.path, ".belt/shop/journal"));
  const { code, output } = await belt("up", { answers: [] });
  expect([code, output]).toEqual([1, expect.stringMatching(/the journal of shop .*\nnext: .*belt refresh/)]);
});
