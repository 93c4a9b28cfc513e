import { writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it, vi } from "vitest";
import * as contexts from "../../src/core/context.ts";
import * as disks from "../../src/core/hosts/disks.ts";
import { conclude } from "../../src/core/run/outcome.ts";
import { RunResults } from "../../src/core/run/results.ts";
import { watcherIdOf } from "../../src/core/shared/older-watchers.ts";
import * as clusterBackup from "../../src/ops/backup/take-backup.ts";
import * as catalog from "../../src/ops/volumes/backup/catalog.ts";
import { whileStopped } from "../../src/ops/volumes/backup/pause.ts";
import * as take from "../../src/ops/volumes/backup/take.ts";
import { updateVolumeRecord } from "../../src/ops/volumes/record.ts";
import { servicesOn, survey } from "../../src/ops/volumes/survey.ts";
import { haltedSpec } from "../../src/swarm/tasks/data-spec.ts";
import { BeltError } from "../../src/util/errors.ts";
import { heartbeatsOf } from "../support/older-watcher.ts";
import { hostnameOf } from "../support/unlike.ts";
import { openWatched } from "../support/watched-world.ts";
import { convertInRealTime } from "../support/world/convert.ts";

convertInRealTime();

// The simulated hosts have no restic. The pause, the lock and the record are the real ones.
const backUpVolumes = vi.spyOn(take, "backUpVolumes");
const verifyBackups = vi.spyOn(catalog, "verifyBackups");
const takeBackup = vi.spyOn(clusterBackup, "takeBackup");

const { signal } = new AbortController();
const groups = `groups:\n  managers: { role: manager, machines: mg1 }\n  workers: { role: worker, machines: "node[1:2]" }\n`;
const volumes = ["shop_pg"];

async function open(backup = "", { more = "", api = "off", watch = "" } = {}) {
  const cluster = await openWatched(
    `${backup && `backup: { to: kept, ${backup} }\n`}${groups}${more}`,
    api,
    `notify: { command: tell }, ${watch}`,
  );
  const cleo = await cluster.another("cleo");
  const deploy = async (name, service = {}) => {
    const stack = { services: { db: { image: "localhost:1/app:1", ...service } }, volumes: { pg: {} } };
    await writeFile(path.join(cleo.cwd, "stack.yml"), JSON.stringify(stack));
    return (await cleo.with(({ stacks }) => stacks.deploy({ name, files: ["stack.yml"] }, {}, signal))).kind;
  };
  const constraints = [`node.id==${cluster.nodes().find(({ on }) => on === "node1").id}`];
  const deployShop = (RELEASE) =>
    deploy("shop", { volumes: ["pg:/data"], environment: { RELEASE }, deploy: { placement: { constraints } } });
  await deployShop("1");
  const copy = { minutes: 5, record: {}, outcome: {} };
  backUpVolumes.mockImplementation(async (held) => {
    const { context } = held;
    const at = new Date(cluster.nowMs()).toISOString();
    const { hosts, managers } = await survey(context, signal);
    const host = hosts.find(({ name }) => name === "node1");
    await held.unlock();
    const stopsIn = (seen) => servicesOn(seen, host, volumes);
    await whileStopped(held, { host, volumes, stopsIn }, () =>
      context.deps.clock.sleep(copy.minutes * 60_000, held.signal),
    );
    const backups = [{ volume: "shop_pg", node: "node1", machineId: host.session.machine.id, id: "0123abcd", at }];
    await updateVolumeRecord(managers, () => ({ backups, backedUpAt: at, ...copy.record }), signal);
    return { ...conclude(context, new RunResults(context), [], ""), store: "kept", backups, ...copy.outcome };
  });
  return {
    ...cluster,
    cleo,
    copy,
    deploy,
    deployShop,
    /** Holds the lock for so long, with a rollout on the other node. */
    roll: async (holdMs) => {
      cluster.serve("web", 3);
      await cluster.minutes(0.2);
      return await cleo.with((one) => one.machines.restart(["node2"], { holdMs }, signal));
    },
    backUp: (who = cluster.bob, own = signal) =>
      who.with((one) => one.volumes.backUp([], own)).then(() => "passed", String),
    told: (meant) => cluster.alerts.filter((one) => meant.test(one)).map((one) => one.split(":")[0]),
    /** Changes the only service, as docker does. */
    update: (next) =>
      cluster.changeSwarm(({ services }) => {
        const [[id, one]] = Object.entries(services);
        return { services: { [id]: { ...one, version: one.version + 1, previous: one.spec, spec: next(one.spec) } } };
      }),
  };
}

describe("the pause of a living backup", () => {
  it("holds up no repair, alert or deploy, except that of its own stack", async () => {
    await using cluster = await open("volumes: { every: 24h }");
    cluster.copy.minutes = 9;
    // The upkeep passes to the second watcher, which has the lower id.
    const [ann, bob] = await Promise.all(
      [cluster.ann, cluster.bob].map(({ deps, with: use }) =>
        use(({ folder }) => watcherIdOf({ deps, folder: { path: folder } })),
      ),
    );
    const [first, second] = ann > bob ? [cluster.ann, cluster.bob] : [cluster.bob, cluster.ann];
    await using _ = first.watch();
    await cluster.minutes(1);
    await using _second = second.watch();
    expect(await cluster.deploy("other")).toBe("done");
    cluster.destroy("node2");
    await cluster.minutes(4);
    expect([cluster.told(/node2 is gone/), cluster.placesOf("shop_db")]).toEqual([["begins", "ends"], []]);
    expect(await cluster.deployShop("2")).toBe("done");
    await cluster.minutes(1);
    expect(backUpVolumes).toHaveBeenCalledOnce();
    expect(first.reports).toContain("upkeep: back up the volumes to kept: done");
    expect(cluster.told(/failed|cannot/)).toEqual([]);
  });

  it("refuses a drain of its node, and makes another backup wait", async () => {
    await using cluster = await open();
    const first = cluster.backUp();
    await cluster.minutes(1);
    const draining = cluster.cleo.with((one) => one.nodes.change(["node1"], { change: { kind: "drain" } }, signal));
    expect(await draining.then(({ failures }) => String(failures[0]?.error), String)).toContain("shop_db is stopped");
    expect([await cluster.backUp(cluster.ann), await first]).toEqual(["passed", "passed"]);
  });

  it("ends while another command holds the lock", async () => {
    await using cluster = await open();
    const ended = cluster.backUp();
    await cluster.minutes(1);
    const rolling = cluster.roll(480_000);
    await cluster.minutes(5);
    expect((await cluster.ann.with(({ state }) => state.lock(signal))).swarm.command).toBe("belt restart");
    expect(cluster.placesOf("shop_db")).toEqual(["node1"]);
    expect([await ended, (await rolling).kind]).toEqual(["passed", "done"]);
  });

  it("keeps the lock beside a watcher of 0.3.0, which would end it otherwise", async () => {
    await using cluster = await open();
    await cluster.ann.with((one) => one.watch.run({ once: true }, signal));
    cluster.change(heartbeatsOf("0.3.0"));
    const ended = cluster.backUp();
    await cluster.minutes(2);
    const { swarm } = await cluster.ann.with(({ state }) => state.lock(signal));
    expect([swarm?.command, await ended]).toEqual(["belt volume backup", "passed"]);
  });

  it("ends at Ctrl-C, and leaves no hold", async () => {
    await using cluster = await open();
    const stop = new AbortController();
    const ended = cluster.backUp(cluster.bob, stop.signal);
    await cluster.minutes(1);
    stop.abort(new BeltError("interrupted", "Ctrl-C"));
    expect([await ended, cluster.placesOf("shop_db")]).toEqual([expect.stringContaining("Ctrl-C"), ["node1"]]);
    expect(JSON.stringify(cluster.world().swarms)).not.toMatch(/belt\.(home|halted|lease)/);
  });

  it("fails the backup if the service was scaled up and down again", async () => {
    await using cluster = await open();
    const ended = cluster.backUp();
    await cluster.minutes(1);
    for (const Replicas of [1, 0]) cluster.update((spec) => ({ ...spec, Mode: { Replicated: { Replicas } } }));
    expect(await ended).toContain("so that backup was discarded");
    expect(cluster.placesOf("shop_db")).toEqual(["node1"]);
  });
});

describe("work that has died", () => {
  it.for(["idle", "paused", "locked out"])(
    "a frozen backup's service is started by a watcher that is %s",
    async (state) => {
      await using cluster = await open();
      await using _ = cluster.ann.watch();
      if (state === "paused") await cluster.cleo.with(({ watch }) => watch.pause(signal));
      const ended = cluster.backUp();
      await cluster.minutes(1);
      const rolling = state === "locked out" && cluster.roll(240_000);
      await cluster.minutes(1);
      expect(cluster.placesOf("shop_db")).toEqual([]);
      const frozen = Promise.withResolvers();
      cluster.bob.suspension = frozen.promise;
      await cluster.minutes(80 / 60);
      if (rolling) expect((await cluster.ann.with((one) => one.state.lock(signal))).swarm.command).toBe("belt restart");
      expect(cluster.placesOf("shop_db")).toEqual(["node1"]);
      await rolling;
      frozen.resolve();
      expect(await ended).toContain("so that backup was discarded");
      await cluster.minutes(2);
      expect(cluster.told(/the backup of shop_db failed/)).toEqual(["begins"]);
      expect(await cluster.backUp()).toBe("passed");
      await cluster.minutes(1);
      expect(cluster.told(/the backup of shop_db failed/)).toEqual(["begins", "ends"]);
    },
  );

  it.for([
    ["belt volume backup", ["node1"]],
    ["belt volume restore shop_pg --replace", []],
    ["belt volume move shop_pg node2", []],
  ])("a service that %s has stopped without a lease is alerted", async ([command, places]) => {
    await using cluster = await open();
    cluster.update((spec) => haltedSpec(spec, { command, node: hostnameOf("node1") }));
    await using _ = cluster.ann.watch();
    await cluster.minutes(4);
    expect([cluster.told(new RegExp(command)), cluster.placesOf("shop_db")]).toEqual([["begins"], places]);
  });

  it("a move that had stopped nothing yet is alerted", async () => {
    await using cluster = await open();
    const machineIds = { node1: cluster.world().machines.node1.machine.id };
    cluster.copy.record = {
      moves: [
        { volumes, from: "node1", to: "node2", machineIds, services: [], running: [], atMs: 0, stage: "copying" },
      ],
    };
    await cluster.backUp();
    await using _ = cluster.ann.watch();
    await cluster.minutes(4);
    expect(cluster.told(/belt volume move shop_pg node2/)).toEqual(["begins"]);
  });
});

it("repairs and alerts while a backup of the cluster hangs", async () => {
  await using cluster = await open("every: 1h, recipients: [age1x]");
  takeBackup.mockImplementation(({ deps }, _, inner) => deps.clock.sleep(3_600_000, inner));
  await using _ = cluster.ann.watch();
  await cluster.minutes(1);
  cluster.destroy("node2");
  await cluster.minutes(6);
  expect(takeBackup).toHaveBeenCalledOnce();
  expect(cluster.told(/node2 is gone/)).toEqual(["begins", "ends"]);
});

it("lets a deploy pass during a slow prune", async () => {
  await using cluster = await open("", { watch: "prune: 80%" });
  // The simulated engines have no build cache.
  const { reach } = contexts;
  const create = vi.fn(() => cluster.minutes(12).then(() => ({ SpaceReclaimed: 1 })));
  const usage = { LayersSize: 0, Images: [], Containers: [], BuildCache: [{ Size: 1 }] };
  using _disks = vi.spyOn(disks, "readDisks").mockResolvedValue([{ usedBytes: 9, freeBytes: 1 }]);
  using _reach = vi.spyOn(contexts, "reach").mockImplementation(async (...all) => {
    const session = await reach(...all);
    const get = session.calls.get.bind(session.calls);
    Object.assign(session.calls, {
      create,
      get: (url, ...rest) => (url.startsWith("/system/df") ? usage : get(url, ...rest)),
    });
    return session;
  });
  await using _ = cluster.ann.watch();
  await cluster.minutes(1);
  expect(create, cluster.ann.reports.join()).toHaveBeenCalled();
  _reach.mockRestore();
  expect(await cluster.deploy("other")).toBe("done");
  await cluster.minutes(12);
  expect(cluster.ann.reports).toContainEqual(expect.stringMatching(/^upkeep: prune .*: done/));
});

it("lets a deploy pass in the hold between two renewals of certificates", async () => {
  await using cluster = await open("", { more: "rollout: { hold: 30m }\n", api: "members" });
  cluster.serve("web", 6);
  await cluster.minutes(340 * 24 * 60);
  await using _ = cluster.ann.watch();
  await cluster.minutes(2);
  expect(await cluster.deploy("other")).toBe("done");
  await cluster.minutes(12);
  expect(cluster.ann.reports.filter((one) => one.includes("renew the"))).toEqual([
    "upkeep: renew the certificate of node2: done",
  ]);
});

it("alerts while its own work holds the lock", async () => {
  await using cluster = await open("volumes: { every: 24h }");
  backUpVolumes.mockImplementation(async ({ context, signal: inner }) => {
    await survey(context, inner);
    await context.lock.assertHeld();
    await context.deps.clock.sleep(3_600_000, inner);
  });
  await using _ = cluster.ann.watch();
  await cluster.minutes(1);
  cluster.serve("web", 1, { cpus: 64 });
  await cluster.minutes(5);
  expect(cluster.told(/\bweb\b/)).toEqual(["begins"]);
});

it.for(["reports", "throws"])(
  "verifies on its schedule, and a manual run clears a failure that one %s",
  async (how) => {
    await using cluster = await open("volumes: { verifyEvery: 10m }");
    let error: BeltError | undefined;
    verifyBackups.mockClear().mockImplementation(async ({ context }, choice) => {
      if (error && how === "throws") throw error;
      const results = new RunResults(context);
      if (error) results.report("node1", "volumes", error);
      return {
        ...conclude(context, results, [], ""),
        backups: error ? [] : (choice.volumes ?? volumes).map((volume) => ({ volume })),
      };
    });
    const codes = async () =>
      (await cluster.bob.with(async (one) => one.health(await one.observe({ swarm: true }, signal), {}, signal)))
        .map(({ code }) => code)
        .filter((code) => code.startsWith("backup.verify"));
    const verify = (choice) => cluster.bob.with((one) => one.volumes.verify(choice, signal));
    await cluster.backUp();
    expect(await codes()).toEqual(["backup.verify-overdue"]);
    await using watcher = cluster.ann.watch();
    await cluster.minutes(2);
    expect(await codes()).toEqual([]);
    error = new BeltError("volume.failed", "no such role");
    await cluster.minutes(22);
    expect(verifyBackups).toHaveBeenCalledTimes(3);
    error = undefined;
    await verify({ volumes: ["other"] });
    await verify({ backup: "0ld" });
    expect(await codes()).toEqual(["backup.verify-failed"]);
    await verify(how === "throws" ? {} : { volumes });
    await cluster.minutes(1);
    expect([await codes(), cluster.told(/no such role/)]).toEqual([[], ["begins", "ends"]]);
    await watcher.end();
    await cluster.minutes(13);
    expect(await codes()).toEqual(["backup.verify-overdue"]);
  },
);

it("alerts a service's outage while an operator holds the lock", async () => {
  await using cluster = await open();
  await using _ = cluster.ann.watch();
  const rolling = cluster.roll(480_000);
  await cluster.minutes(1);
  cluster.serve("api", 1, { constraints: ["node.labels.missing==yes"] });
  await cluster.minutes(4);
  expect((await cluster.ann.with(({ state }) => state.lock(signal))).swarm.command).toBe("belt restart");
  expect(cluster.told(/service api runs 0 of 1/)).toEqual(["begins"]);
  await rolling;
});

it("does not call a backup with gaps done, and alerts and resolves each gap once", async () => {
  await using cluster = await open("volumes: { every: 10m }");
  const leftOut = ["one", "two"].map((volume) => ({ volume, node: "node1", what: `the volume ${volume}` }));
  const shrunk = [{ volume: "shop_pg", node: "node1", from: 1e9, to: 10 }];
  Object.assign(cluster.copy, { minutes: 0, record: { leftOut, shrunk }, outcome: { warnings: ["one is left out"] } });
  await using _ = cluster.ann.watch();
  await cluster.minutes(15);
  expect(cluster.ann.reports.filter((one) => one.startsWith("upkeep: back up"))).toEqual(
    Array(2).fill("upkeep: back up the volumes to kept: ended with warnings: one is left out"),
  );
  cluster.copy.record = { leftOut: [], shrunk: [] };
  await cluster.minutes(8);
  expect([/volume one/, /volume two/, /has shrunk/].map(cluster.told)).toEqual(Array(3).fill(["begins", "ends"]));
});
