import { writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { aws } from "../../src/providers/aws/index.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { worldProvider } from "../support/world/provider.ts";
import { readWorld } from "../support/world/state.ts";

/** A cluster at a provider whose defaults a test can change, and the options of the machines that it was asked for. */
async function openCluster() {
  const folder = await temporaryFolder();
  const usual = { disk: 20, spot: false, token: "first" };
  const requested: unknown[] = [];
  const clock = new JumpingClock(Date.UTC(2026, 0, 1));
  const plugin = async () => {
    const world = worldProvider(folder.path, {}, { now: () => clock.now() });
    const options = z.strictObject({
      disk: z.int().default(usual.disk),
      spot: z.boolean().default(usual.spot),
      token: z.string().default(usual.token),
    });
    const open: typeof world.open = async (context) => {
      const provider = await world.open(context);
      const create: typeof provider.create = (requests, signal) => {
        requested.push(...requests.map((request) => request.options));
        return provider.create(requests, signal);
      };
      return { ...provider, create };
    };
    return { ...world, options, open };
  };
  return {
    usual,
    requested,
    folder: folder.path,
    describe: (machines: string, block = "") =>
      writeFile(
        path.join(folder.path, "cluster.yml"),
        `version: 1\nname: shop\nprovider: other\n${block}groups:\n  hosts: { role: bare, machines: "${machines}" }\n`,
      ),
    belt: async (...words: readonly string[]) => {
      const env = { BELT_HOME: path.join(folder.path, ".belt") };
      const run = await runInProcess(folder.path, words, { clock, env, providers: { other: plugin } });
      expect(run).toMatchObject({ code: 0 });
    },
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

describe("a provider's defaults", () => {
  it("stay as the cluster first used them, except credentials; the file still wins", async () => {
    await using rig = await openCluster();
    await rig.describe("node1");
    await rig.belt("up", "--yes");
    Object.assign(rig.usual, { disk: 40, spot: true, token: "second" });
    for (const [machines, block] of [["node[1:2]"], ["node[1:3]", "other: { disk: 30 }\n"], ["node[1:4]"]]) {
      await rig.describe(machines ?? "", block);
      await rig.belt("up", "--yes");
    }
    const kept = { disk: 20, spot: false, token: "second" };
    expect(rig.requested).toEqual([{ ...kept, token: "first" }, kept, { ...kept, disk: 30 }, kept]);
    expect(Object.keys(readWorld(rig.folder).machines)).toHaveLength(4);
  });

  it("that the provider refuses by now are an error with their key", () => {
    expect(() => aws.describe({ image: "gone" })).toThrow(
      expect.objectContaining({ code: "state.damaged", hint: expect.stringContaining("Set aws.image") }),
    );
  });
});
