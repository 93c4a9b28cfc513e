import { cp, mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { openTarget } from "../../src/api/open-cluster.ts";
import { folderStore } from "../../src/state/folder-store.ts";
import { BeltError } from "../../src/util/errors.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { testDependencies } from "./dependencies.ts";
import { accepting } from "./in-world.ts";
import { JumpingClock } from "./jumping-clock.ts";
import { temporaryFolder } from "./temporary.ts";
import { worldHook } from "./world/balancer.ts";
import { withHaproxy } from "./world/haproxy.ts";
import { worldConnect } from "./world/host.ts";
import { worldProvider } from "./world/provider.ts";
import { changeWorld, holdWorld, readWorld } from "./world/state.ts";

// Virtual time does not wait for code that is being loaded.
await Promise.all([
  import("../../src/api/watch.ts"),
  import("../../src/core/run/lock-state.ts"),
  import("../../src/core/traffic/traffic.ts"),
  import("../../src/ops/watch/following.ts"),
  import("../../src/ops/prune/prune.ts"),
  import("../../src/ops/stacks/deploy.ts"),
  import("../../src/ops/stacks/rollback.ts"),
]);

const { signal } = new AbortController();

/** A watched cluster on the simulated world, in virtual time, with two operators who each have their own folder. */
export async function openWatched(groups: string, api = "off", watch = "notify: { command: tell }") {
  const folder = await temporaryFolder();
  const held = holdWorld(folder.path);
  const clock = new JumpingClock(Date.now());
  const alerts: string[] = [];
  /** The same as the command got them. */
  const sent = [];
  const proxies = new Map();
  /** What a test does to the calls of belt, by throwing; and to the provider's list. */
  const faults = {
    onCall: (_moment: string, _call: string, _operator: string) => {},
    list: (machines) => machines,
    isCommandBroken: false,
    isDiskFull: false,
  };
  changeWorld(folder.path, () => ({ hasSwarmLabels: true }));

  const change = (of) => changeWorld(folder.path, (world) => ({ ...of(world), nowMs: clock.now() }));
  const set = (name, fields) =>
    change(({ machines }) => ({ machines: { ...machines, [name]: { ...machines[name], ...fields } } }));

  const operator = (hostname: string, username = "tester") => {
    const cwd = path.join(folder.path, hostname);
    const around = { now: () => clock.now(), watch: (moment, call) => faults.onCall(moment, call, hostname) };
    const world = async () => {
      const plugin = worldProvider(
        folder.path,
        { hasPower: true, balances: groups.includes("balancer:"), hasDisks: groups.includes("disks:") },
        around,
      );
      const open = async (context) => {
        const provider = await plugin.open(context);
        // As with the clouds, it does not vouch for host keys.
        const list = async (id) =>
          faults.list((await provider.list(id, signal)).map((one) => ({ ...one, hostKey: undefined })));
        const prices = { currency: "EUR", hourly: async (machines) => machines.map(() => 1) };
        const create = async (requests) => {
          const outcomes = await provider.create(requests, signal);
          const resources = { nanoCpus: 4e9, memoryBytes: 2 ** 32 };
          for (const { name } of requests) set(name, { resources });
          return outcomes;
        };
        return { ...provider, list, create, prices };
      };
      return { ...plugin, open };
    };
    const run = async (argv, options) => {
      if (argv.at(-1) === "hook") return worldHook(folder.path, options);
      if (argv.at(-1) !== "tell") return await runProcess(argv, options);
      if (faults.isCommandBroken) return { code: 1, stdout: "", stderr: "" };
      sent.push(JSON.parse(options.stdin));
      const { state, condition } = sent.at(-1);
      alerts.push(`${state}: ${condition}`);
      return { code: 0, stdout: "", stderr: "" };
    };
    const connect = withHaproxy(worldConnect(folder.path, around), proxies);
    const deps = testDependencies(cwd, {
      hostname,
      username,
      clock: {
        now: () => clock.now() + self.skewMs,
        elapsed: () => clock.elapsed(),
        sleep: async (ms, ...rest) => {
          await clock.sleep(ms === 10_000 ? self.roundMs : ms, ...rest);
          await self.suspension;
        },
      },
      run,
      store: {
        ...folderStore,
        lock: (...all) => {
          const place = folderStore.lock(...all);
          const full = () => Promise.reject(new Error("ENOSPC: no space left on device, write"));
          return { ...place, take: (claim) => (faults.isDiskFull ? full() : place.take(claim)) };
        },
      },
      connect,
      random: () => 0.5,
      providers: { world },
      emit: () => {},
    });
    const file = path.join(cwd, "cluster.yml");
    const self = {
      name: hostname,
      cwd,
      deps,
      reports: [] as string[],
      /** How far its clock is ahead. */
      skewMs: 0,
      /** How long the ten seconds between two rounds of its watcher take. */
      roundMs: 10_000,
      /** None of its sleeps ends before this. */
      suspension: undefined,
      describe: async (text: string, engine = "") => {
        await mkdir(cwd, { recursive: true });
        const head = `version: 1\nname: shop\nprovider: world\nengine: { install: never, api: "${api}", ${engine} }\n`;
        await writeFile(file, `${head}${text}`);
      },
      with: async (work, own = deps) => {
        const target = { kind: "file", path: file, found: true } as const;
        await using cluster = await openTarget({ path: path.join(cwd, ".belt") }, { target, sets: [] }, own);
        return await work(cluster);
      },
      up: (options = {}) => self.with((cluster) => cluster.up({ ...accepting, ...options }, signal)),
      /** Starts a watcher; the result stops it. */
      watch: (options = {}) => {
        const stop = new AbortController();
        const connect = options.runsOn && worldConnect(folder.path, { ...around, isInside: true });
        const onReport = ({ kind, message }) => self.reports.push(`${kind}: ${message}`);
        const running = self.with(
          (cluster) => cluster.watch.run({ ...options, onReport }, stop.signal),
          connect && { ...deps, connect },
        );
        const ended = running.catch((error) => {
          if (!stop.signal.aborted) self.reports.push(`ended: ${error}`);
        });
        const end = async () => {
          stop.abort(new BeltError("interrupted", "stopped"));
          await ended;
        };
        return { end, ended, [Symbol.asyncDispose]: end };
      },
    };
    return self;
  };

  const ann = operator("ann");
  const another = async (name, username?) => {
    const other = operator(name, username);
    await cp(ann.cwd, other.cwd, { recursive: true });
    return other;
  };
  /** Changes the swarm, as an operator's docker command does. */
  const changeSwarm = (of) =>
    change(({ swarms }) => ({
      swarms: Object.fromEntries(Object.entries(swarms).map(([id, swarm]) => [id, { ...swarm, ...of(swarm) }])),
    }));
  await ann.describe(`watch: { ${watch} }\n${groups}`);
  await ann.up();
  const bob = await another("bob");
  let told = readWorld(folder.path).ledger.length;
  return {
    ann,
    bob,
    alerts,
    sent,
    faults,
    change,
    set,
    another,
    changeSwarm,
    /** Sets the replicas of the only service. A node has four processors. */
    replicate: (Replicas, cpus = 1) =>
      changeSwarm(({ services }) => {
        const TaskTemplate = { ContainerSpec: {}, Resources: { Reservations: { NanoCPUs: cpus * 1e9 } } };
        const spec = { Name: "web", Labels: {}, Mode: { Replicated: { Replicas } }, TaskTemplate };
        return { services: { "id-web": { version: (services?.["id-web"]?.version ?? 0) + 1, spec } } };
      }),
    /** Sets a service with these parts of a task's spec. */
    serve: (Name, Replicas, { cpus = 0, constraints = [], volume = "" } = {}) =>
      changeSwarm(({ services }) => {
        const TaskTemplate = {
          ContainerSpec: { Mounts: volume ? [{ Type: "volume", Source: volume, Target: "/data" }] : [] },
          Resources: { Reservations: { NanoCPUs: cpus * 1e9 } },
          Placement: { Constraints: constraints },
        };
        const spec = { Name, Labels: {}, Mode: { Replicated: { Replicas } }, TaskTemplate };
        const id = `id-${Name}`;
        return { services: { ...services, [id]: { version: (services?.[id]?.version ?? 0) + 1, spec } } };
      }),
    /** The nodes of a service's tasks; an empty name for each that waits. */
    placesOf: (name) => readWorld(folder.path).tasks.flatMap(({ service, on }) => (service === name ? on : [])),
    haproxyOn: (name) => proxies.get(readWorld(folder.path).machines[name].machine.hostKey),
    powerOff: (name) =>
      set(name, { machine: { ...readWorld(folder.path).machines[name].machine, state: { kind: "stopped" } } }),
    nowMs: () => clock.now(),
    world: () => readWorld(folder.path),
    nodes: () => Object.values(readWorld(folder.path).swarms)[0].nodes,
    minutes: (count: number) => clock.sleep(count * 60_000, signal),
    destroy: (name) => change(({ machines: { [name]: _, ...machines } }) => ({ machines })),
    /** The changes to machines and members since this was asked last. */
    news: () => {
      const { ledger } = readWorld(folder.path);
      const news = ledger.slice(told).filter((entry) => !/^(update|share|configure|bootstrap) /.test(entry));
      told = ledger.length;
      return news;
    },
    [Symbol.asyncDispose]: async () => {
      held[Symbol.dispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}
