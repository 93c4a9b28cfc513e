import { describe, expect, it } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import type { Outcome } from "../../src/state/result.ts";
import { BeltError } from "../../src/util/errors.ts";
import { parseRange } from "../../src/util/ranges/ranges.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;
const lenient = { ...accepting, allowDataLoss: true };

const scaleTo =
  (count: number, until = signal) =>
  async (cluster: Cluster) =>
    cluster.scale(await cluster.planScale([{ group: "workers", to: { count } }], until), lenient, until);

const updateTo =
  (count: number, until = signal) =>
  async (cluster: Cluster) => {
    const groups = new Map([["workers", parseRange(`node[1:${count}]`)]]);
    return await cluster.up({ ...lenient, file: await cluster.file.edit({ kind: "groups", groups }) }, until);
  };

const remove = async (cluster: Cluster): Promise<Outcome> => {
  const file = await cluster.file.edit({ kind: "remove", names: ["node1"] });
  return await cluster.machines.remove(["node1"], { ...lenient, file }, signal);
};

/** The only manager's engine has forgotten its swarm. */
function silence({ change }: InWorld): void {
  change(({ machines: { mg1, ...others } }) =>
    mg1 ? { machines: { ...others, mg1: { ...mg1, local: undefined } } } : {},
  );
}

describe("the cluster file", () => {
  it.each([
    ["scale up", scaleTo(3)],
    ["scale down", scaleTo(1)],
    ["rm", remove],
  ])("stays as it was if no manager answers: %s", async (_, work) => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    const before = await all.file();
    silence(all);
    all.news();
    const failed = await all.with(work).catch((error: unknown) => error);
    expect([all.news(), await all.file()]).toEqual([[], before]);
    expect(failed).toMatchObject({ message: expect.stringContaining("no manager answers"), hint: expect.any(String) });
  });

  it.each([
    ["scale", scaleTo, "by running the same command again"],
    ["up", updateTo, "with: belt up"],
  ])("is said to have changed if %s ends before the change is applied", async (_, work, how) => {
    await using all = await openInWorld(groupsOf("mg1", "node1"));
    await all.up();
    const stop = new AbortController();
    const isWritten = () => all.events.some(({ event }) => event === "file-changed");
    all.watch(() => isWritten() && stop.abort(new BeltError("interrupted", "stopped")));
    await expect(all.with(work(2, stop.signal))).rejects.toMatchObject({ code: "interrupted" });
    const message = `cluster.yml was changed already. Apply the change ${how}`;
    expect(all.events).toContainEqual(expect.objectContaining({ event: "note", message }));
    expect(await all.with(work(2))).toMatchObject({ kind: "done" });
  });
});
