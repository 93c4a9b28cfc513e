import { beforeEach, expect, it } from "vitest";
import { withValue } from "../../src/swarm/stacks/spec.ts";
import { withSpec } from "../support/swarm/orchestrator.ts";
import { useOneStack } from "../support/world/one-stack.ts";

const { world, stacks, files, deploy, behave, tasks, during } = useOneStack();
const signal = new AbortController().signal;
const completed = { condition: "service_completed_successfully" };
const job = { deploy: { mode: "replicated-job" } };
const shop = (tag: number | string, db = 1) => ({
  web: { image: `localhost:1/app:${tag}`, depends_on: { migrate: completed } },
  migrate: { image: `localhost:1/app:${tag}`, ...job, depends_on: { db: { condition: "service_healthy" } } },
  db: { image: `localhost:1/db:${db}` },
});
const deploying = (...all: Parameters<typeof deploy>) => during(() => deploy(...all));
const rollBack = () => during(() => world().with((cluster) => cluster.stacks.rollback("shop", {}, signal)));
const tagOf = (name: string) => stacks().spec(`shop_${name}`).TaskTemplate?.ContainerSpec.Image.split(":").at(-1);
const did = (...writes: string[]) => ({
  error: undefined,
  // One write ends a migration's last run, and another starts the next.
  writes: writes
    .flatMap((one) => (one === "update migrate" ? [one, one] : one))
    .map((one) => one.replace(" ", " service shop_")),
});
const failing = { serviceId: "id-shop_migrate", image: "localhost:1/app:bad", error: "task: non-zero exit (3)" };

beforeEach(() => behave(failing, { image: "localhost:1/db:1", startMs: 20_000 }));

it("starts the database, then the migration, then the rest, and runs nothing again without a change", async () => {
  expect(await deploying(shop(1))).toMatchObject(did("create db", "create migrate", "create web"));
  const [db, migrate, web] = ["db", "migrate", "web"].map((name) => tasks(`shop_${name}`)[0]);
  expect(migrate.state).toBe("complete");
  expect(migrate.sinceMs - migrate.ranMs).toBeGreaterThan(db.sinceMs);
  expect(web.sinceMs).toBeGreaterThan(migrate.sinceMs);
  expect(await deploying(shop(1))).toMatchObject(did());
  const stack = await files(shop(2));
  expect((await world().with((cluster) => cluster.stacks.diff(stack, signal))).services).toMatchObject([
    { service: "shop_migrate", runsFirst: true },
    expect.not.objectContaining({ runsFirst: true }),
  ]);
});

it("changes no other service if the migration fails, and tries it again in the next deploy", async () => {
  await deploy(shop(1));
  const { error, writes } = await deploying({ ...shop("bad", 2), extra: { image: "localhost:1/app:1" } });
  expect(error.message).toMatch(/^the migration shop_migrate has failed\nshop_migrate\.0 on \w+: .*exit code 3/);
  expect(error.hint).toContain("No other service was changed.");
  expect(writes).toEqual(did("update migrate").writes);
  expect(tasks("shop_migrate").filter(({ state }) => state === "failed")).toHaveLength(1);
  behave();
  expect(await deploying(shop("bad", 2))).toMatchObject(did("update migrate", "update db", "update web"));
});

it("does not run the migration if its database does not start", async () => {
  behave({ image: "localhost:1/db:1", error: "task: non-zero exit (1)" });
  expect(await deploying(shop(1))).toMatchObject({ ...did("create db"), error: { code: "stack.failed" } });
});

it("runs migrations in their order", async () => {
  const { web, ...rest } = shop(1);
  const load = { image: web.image, ...job, depends_on: { migrate: completed } };
  expect(await deploying({ ...rest, load, web: { ...web, depends_on: { load: completed } } })).toMatchObject(
    did("create db", "create migrate", "create load", "create web"),
  );
});

it("runs no migration in a rollback, in its undoing, or in a deploy of the same release", async () => {
  for (const tag of [1, 2]) await deploy(shop(tag));
  const back = await rollBack();
  expect(back).toMatchObject(did("update web"));
  expect(back.notes).toContain("the migration shop_migrate is not run again");
  expect(back.notes).not.toContain("--prune");
  expect([tagOf("web"), tagOf("migrate")]).toEqual(["1", "2"]);
  expect([await rollBack(), tagOf("web")]).toMatchObject([did("update web"), "2"]);
  expect([await rollBack(), tagOf("web")]).toMatchObject([did("update web"), "1"]);
  expect(await deploying(shop(2))).toMatchObject(did("update web"));
});

it("waits again for a migration that outlasts the timeout, and does not interrupt it", async () => {
  await deploy(shop(1));
  const { error } = await deploying(shop(2), { timeoutMs: 20_000 });
  expect(error.message).toContain("the migration shop_migrate did not finish within 20 s");
  expect(await deploying(shop(3))).toMatchObject({ error: { code: "guard.data" }, writes: [] });
  expect(await deploying(shop(2))).toMatchObject(did("update web"));
});

it("takes the migration along with a selected service that depends on it, and with no other", async () => {
  await deploy(shop(1));
  expect(await deploying(shop(2, 2), { services: ["db"] })).toMatchObject(did("update db"));
  expect(await deploying(shop(2, 3), { services: ["web"] })).toMatchObject(did("update migrate", "update web"));
});

it("does not overwrite what someone changed during the migration", async () => {
  await deploy(shop(1));
  world().watch(() => {
    if (tagOf("migrate") !== "2") return;
    world().watch(() => {});
    world().change(({ swarms }) => {
      const [[id, swarm]] = Object.entries(swarms);
      const web = swarm.services["id-shop_web"];
      const changed = withSpec(web, withValue(web.spec, ["Labels", "by"], "hand"));
      return { swarms: { [id]: { ...swarm, services: { ...swarm.services, "id-shop_web": changed } } } };
    });
  });
  expect((await deploying(shop(2))).error.message).toContain("someone else changed shop_web");
  expect(tagOf("web")).toBe("1");
});
