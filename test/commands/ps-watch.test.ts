import { expect, it } from "vitest";
import { createInterrupts } from "../../src/cli/host/interrupts.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { openShop } from "../support/world/shop.ts";
import { changeWorld } from "../support/world/state.ts";

convertInRealTime();

it("belt ps --watch says that its list is stale while no manager answers, and goes on with another one", async () => {
  // In virtual time, loading code would take longer than any deadline.
  await Promise.all([import("../../src/ops/tasks/watch.ts"), import("../../src/cli/commands/tasks/ps-watch.ts")]);
  await using shop = await openShop();
  expect(await shop.run("ps nothing --watch")).toMatchObject({ code: 2, output: expect.stringContaining("nothing") });

  const stopEngines = (...names) =>
    changeWorld(shop.path, ({ machines }) => ({
      machines: Object.fromEntries(
        Object.entries(machines).map(([name, one]) => [name, { ...one, isEngineOff: names.includes(name) }]),
      ),
    }));
  const interrupts = createInterrupts({ say: () => {}, exit: () => {} });
  const steps = [
    ["current", () => stopEngines("mg1", "mg2", "mg3")],
    ["stale", () => {}], // its own manager
    ["stale", () => stopEngines("mg1")], // all others
    ["current", () => interrupts.receive("SIGINT")],
  ];
  const onOutput = (text) => {
    if (text.includes(`"event":"${steps[0]?.[0]}"`)) steps.shift()[1]();
  };
  const { code, output } = await shop.run("ps shop --watch --json", { interrupts, onOutput });
  const events = output
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(code).toBe(130);
  // Tasks move away from the manager that stays off.
  expect(events.map(({ event }) => event).join(" ")).toMatch(/^task current stale stale (task )*current$/);
  expect(events[0].task).toMatchObject({ name: "shop_web.1", state: "running", ports: [] });
  expect(events[3].readAt).toBe(events[2].readAt);
});
