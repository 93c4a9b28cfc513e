import { expect, it } from "vitest";
import { unfinishedLines } from "../../src/cli/render/unfinished.ts";
import { updateVolumeRecord } from "../../src/ops/volumes/record.ts";
import { writeRotations } from "../../src/state/keys/rotations.ts";
import { addRevision, markRevision } from "../../src/swarm/stacks/revisions.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";

const { signal } = new AbortController();

it("status and the page list the same unfinished work, from the folder and from the swarm", async () => {
  await using world = await openInWorld(groupsOf("mg1", "node1"));
  await world.up();
  await world.with(async ({ machines, observe, state, overview, folder }) => {
    const observed = await observe({ swarm: true }, signal);
    expect((await state.unfinished(observed, signal)).work).toEqual([]);

    const [engine, at] = [await machines.engine("mg1", signal), "2026-01-01T00:00:00Z"];
    const move = { volumes: ["db"], from: "mg1", to: "node1", machineIds: {}, services: [], running: [], atMs: 0 };
    await updateVolumeRecord(engine, () => ({ moves: [{ ...move, stage: "copying" }] }), signal);
    const revision = { number: 1, state: "unfinished", by: "ci on runner", at };
    for (const stack of ["shop", "blog"])
      await addRevision(engine.configs, { stack, data: Buffer.from("-"), revision }, signal);
    await markRevision(engine.configs, { stack: "blog", number: 1, state: "good" }, signal);
    const underWay = { "belt rotate tokens": { at, left: ["tokens"], from: {} } };
    await writeRotations({ keys: `${folder}/keys` }, { underWay });

    const unfinished = await state.unfinished(observed, signal);
    expect(unfinished.work.map(({ kind }) => kind)).toEqual(["rotation", "volume", "deploy"]);
    expect((await overview.activity(observed, signal)).unfinished).toEqual(unfinished.work);
    expect(unfinishedLines(unfinished, undefined)).toEqual([
      "The move of db to node1 has not finished. To finish it: belt volume move db node1",
      "The deploy of shop by ci on runner has not finished. Unless it is still running, run it again.",
    ]);
  });
});
