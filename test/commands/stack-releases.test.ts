import { expect, it, vi } from "vitest";
import * as releases from "../../src/ops/stacks/releases.ts";
import { withSpec } from "../support/swarm/orchestrator.ts";
import { useOneStack } from "../support/world/one-stack.ts";

const { signal } = new AbortController();
const { deploy, world, stacks, changeSwarm, behave, during } = useOneStack();
const app = (tag, rest = {}) => ({ image: `localhost:1/app:${tag}`, ...rest });
const rollback = (to?: number) => during(() => world().with((one) => one.stacks.rollback("shop", { to }, signal)));
const tags = () =>
  ["web", "api"].map((name) => /app:(\w+)/.exec(stacks().spec(`shop_${name}`).TaskTemplate?.ContainerSpec.Image)?.[1]);
const id = "id-shop_api";
const remove = () =>
  changeSwarm(({ services: { [id]: _, ...services }, tasks }) => ({
    services,
    tasks: tasks.filter(({ serviceId }) => serviceId !== id),
  }));
const stop = () =>
  changeSwarm(({ services }) => ({
    services: {
      ...services,
      [id]: withSpec(services[id], { ...services[id].spec, Mode: { Replicated: { Replicas: 0 } } }),
    },
  }));

it.for([
  ["removed", "today", remove],
  ["removed", "0.3.0", remove],
  ["scaled to 0", "today", stop],
  ["scaled to 0", "0.3.0", stop],
])("skips the moment in which a service was %s for a deploy by the belt of %s", async ([_, by, makeWay]) => {
  await deploy({ web: app(1), api: app(1) });
  makeWay();
  await world().wait(60_000);
  const spy = vi.spyOn(releases, "replacedBy");
  if (by !== "today")
    spy.mockImplementation(({ live, content }) => ({
      ...content,
      services: [...live.services.values()].map((one) => one.asDeployed),
    }));
  await deploy({ web: app(2), api: app(2) }).finally(() => spy.mockRestore());
  const { error, notes } = await rollback();
  expect([error, tags(), stacks().running().shop_api?.length]).toEqual([undefined, ["1", "1"], 1]);
  expect(notes.includes("skipping revision 2, in which shop_api did not run")).toBe(by !== "today");
});

it("refuses to change a mode back, with a fix that leads to that release", async () => {
  await deploy({ web: app(1), api: app(1) });
  remove();
  await deploy({ web: app(2), api: app(2, { deploy: { mode: "global" } }) });
  const { error, writes } = await rollback();
  expect(writes).toEqual([]);
  expect(error.hint).toMatch(/belt docker service rm shop_api && belt stack rollback shop --to-revision 1$/);
  remove();
  expect([(await rollback(1)).error, tags()]).toEqual([undefined, ["1", "1"]]);
});

it("says that a rollback brings back an earlier secret", async () => {
  const [first, second] = ["one", "two"].map((name) => ({ spec: { Name: name }, version: 1 }));
  changeSwarm(() => ({ secrets: { first, second } }));
  for (const name of ["one", "two"])
    await deploy({ web: app(1, { secrets: ["key"] }) }, {}, { secrets: { key: { external: true, name } } });
  const warning = "shop_web gets the earlier value of the secret key";
  expect((await rollback()).notes).toContain(warning);
  const again = await during(() => world().with((one) => one.nodes.rollback("shop_web", {}, signal)));
  expect(again.notes).toContain(warning);
});

it("keeps stop-first where the earlier start-first could not get its host port", async () => {
  const ports = [{ target: 80, published: 3001, mode: "host" }];
  const web = (tag, order) => app(tag, { ports, deploy: { replicas: 2, update_config: { order } } });
  await deploy({ web: web(1, "start-first"), api: app(1) });
  await deploy({ web: web(2, "stop-first"), api: app(2) });
  const { error, notes } = await rollback();
  expect([error, tags(), stacks().spec("shop_web").UpdateConfig.Order]).toEqual([undefined, ["1", "1"], "stop-first"]);
  expect(notes).toContain("shop_web keeps order: stop-first");
});

it("names a service before it removes it", async () => {
  await deploy({ web: app(1) });
  await deploy({ web: app(1), api: app(1) });
  expect((await rollback()).notes).toMatch(/this rollback removes shop_api\n.*removed shop_api/s);
});

it("skips a deploy of one service beside another that was broken", async () => {
  behave({ image: "localhost:1/app:bad", error: "No such image" });
  await deploy({ web: app(1), api: app(1) });
  await during(() => deploy({ web: app(1), api: app("bad") }));
  await deploy({ web: app(2), api: app("bad") }, { services: ["web"] });
  await deploy({ web: app(3), api: app(3) });
  expect([(await rollback()).error, tags()]).toEqual([undefined, ["1", "1"]]);
});

it("returns to a stack that was broken at its takeover only if that revision is named", async () => {
  behave({ image: "localhost:1/app:bad", error: "No such image" });
  await during(() => deploy({ web: app(1), api: app("bad") }));
  changeSwarm(() => ({ configs: {} }));
  await deploy({ web: app(2), api: app(2) });
  expect((await rollback()).error.hint).toMatch(/belt stack rollback shop --to-revision 1$/);
  behave();
  expect([(await rollback(1)).error, tags()]).toEqual([undefined, ["1", "bad"]]);
});
