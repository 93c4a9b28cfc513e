import { afterAll, beforeAll, expect, it } from "vitest";
import { convertInRealTime } from "../support/world/convert.ts";
import { openShop } from "../support/world/shop.ts";

convertInRealTime();

let shop: Awaited<ReturnType<typeof openShop>>;
beforeAll(async () => {
  shop = await openShop();
  await shop.must("ps"); // loads its code, which in virtual time would take longer than any deadline
});
afterAll(() => shop[Symbol.asyncDispose]());

it.each([
  ["ssh shop_web -- ls -l", "shop_web is a service. Did you mean: belt exec shop_web -- ls -l"],
  ["restart shop_web", "belt service restart shop_web"],
  ["scale shop_web=3", "belt service scale shop_web=3"],
  ["service restart node1", "node1 is a machine. Did you mean: belt restart node1"],
  ["service scale shop=2", "shop is a stack. Did you mean: belt ps shop"],
  ["rm shop --yes", "shop is a stack. Did you mean: belt stack rm shop"],
  ["evacuate shop", "belt ps shop"],
  ["rollback shop", "belt stack rollback shop"],
  ["stack rollback shop_web", "belt rollback shop_web"],
  ["exec node1 -- uptime", "node1 is a machine. Did you mean: belt ssh node1 -- uptime"],
  ["cp node1:/etc/hosts .", "belt scp node1:/etc/hosts ."],
  ["logs node1", "belt ssh node1 --sudo -- journalctl -u docker"],
  ["ps node1", "belt --host node1 docker ps"],
])("belt %s is answered with the command that was meant", async (line, meant) => {
  const { code, output } = await shop.run(line);
  expect([code, output]).toEqual([2, expect.stringContaining(`${meant}\n`)]);
});

it.each(["ssh nothing", "exec nothing", "release node1", "stack rollback shop --to-revision 9"])(
  "belt %s keeps its own advice",
  async (line) => {
    const { code, output } = await shop.run(line);
    expect([code, output]).toEqual([2, expect.not.stringContaining("Did you mean:")]);
  },
);

it("suggests a stack's service with the slot that was typed", async () => {
  expect((await shop.run("exec web.1")).output).toContain("Did you mean shop_web.1?");
});
