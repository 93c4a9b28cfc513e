import { expect, test } from "vitest";
import { signal, someRequests } from "../cloud-requests.ts";
import type { CloudUnderTest } from "./all.ts";
import { bringUp, sharedBy } from "./bring-up.ts";

const mostIn = (times: readonly number[], spanMs: number): number =>
  Math.max(...times.map((end) => times.filter((at) => at > end - spanMs && at <= end).length));

/** Counts a provider's calls for so many machines. */
export function testCallCounts({ plugin, open, calls, withinMs, budgets = [] }: CloudUnderTest, count: number): void {
  test(`makes and removes ${count} machines with as few calls as the API allows, and breaks no budget`, async () => {
    await using rig = await open();
    const { ledger } = rig.fake;
    const polls = await rig.run(bringUp(rig, plugin, someRequests(count)));
    const [[create, creates], [list, aPage, aPoll = 1], [remove, removes]] = [calls.create, calls.list, calls.remove];
    expect(ledger.counts()[create]).toBe(creates(count));
    expect(ledger.counts()[list]).toBeLessThanOrEqual(1 + polls * aPoll * Math.ceil(count / aPage));
    expect(rig.network.clock.elapsed()).toBeLessThan(withinMs(count));
    const times = ledger.calls().map(({ call }) => call.atMs);
    for (const [spanMs, most] of budgets) expect(mostIn(times, spanMs)).toBeLessThanOrEqual(most);
    const machines = await rig.run(rig.provider.list("c1", signal));
    expect(new Set(machines.map(({ name }) => name)).size).toBe(count);
    expect(ledger.throttled()).toEqual([]);
    ledger.clear();
    const outcomes = await rig.run(rig.provider.remove(machines, signal));
    expect(outcomes.every(({ kind }) => kind === "removed")).toBe(true);
    expect(ledger.counts()[remove]).toBe(removes(count));
    await rig.run(sharedBy(rig.provider).remove("c1", signal));
    expect(ledger.throttled()).toEqual([]);
    expect(Object.values(rig.fake.left()).flat()).toEqual([]);
  }, 240_000);
}
