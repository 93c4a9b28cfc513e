import path from "node:path";
import { openDescribed, openNamed } from "../../src/api/open-cluster.ts";
import type { Cluster } from "../../src/api/types.ts";
import { loadSpec } from "../../src/core/load-spec.ts";
import type { Dependencies } from "../../src/state/dependencies.ts";
import type { BeltEvent } from "../../src/state/events.ts";
import type { Outcome } from "../../src/state/result.ts";
import { testDependencies } from "./dependencies.ts";
import { JumpingClock } from "./jumping-clock.ts";
import { memoryStore } from "./memory-store.ts";
import { temporaryFolder } from "./temporary.ts";
import { worldConnect } from "./world/host.ts";
import { type WorldTraits, worldProvider } from "./world/provider.ts";
import { type Around, changeWorld, holdWorld, readWorld, type World } from "./world/state.ts";

/** The library in this process, on a world that is a folder in place of providers and SSH. */
export interface InWorld extends AsyncDisposable {
  readonly events: readonly BeltEvent[];
  /** Where the world is. */
  readonly folder: string;
  /** Opens the cluster of the file as it is now, for one piece of work. */
  with<T>(work: (cluster: Cluster) => Promise<T>): Promise<T>;
  /** Opens the cluster by its name: its file need not be readable. */
  withNamed<T>(work: (cluster: Cluster) => Promise<T>): Promise<T>;
  up(allowRemove?: boolean): Promise<Outcome>;
  world(): World;
  change(change: (world: World) => Partial<World>): void;
  /** What took effect since this was asked last, in order. */
  news(): readonly string[];
  /** The virtual time. The world catches up with it at the next call. */
  now(): number;
  /** Lets virtual time pass. */
  wait(ms: number): Promise<void>;
  /** Is told of each call from now on, once it is answered. */
  watch(told: (call: string) => void): void;
  file(): Promise<string>;
  /** Writes the whole cluster file. */
  write(text: string): Promise<void>;
  /** Writes the file anew, with these lines. */
  describe(groups: string, engine?: string, api?: "off" | "members" | "operators"): Promise<void>;
}

const signal = new AbortController().signal;

/**
 * Opens a world with a cluster file of these lines; nothing is made before the first change. The journal, the lock and the file are
 * kept in memory unless the test looks at the disk.
 */
export async function openInWorld(
  groups: string,
  traits: WorldTraits = {},
  store = memoryStore(),
  own: Partial<Dependencies> = {},
): Promise<InWorld> {
  const folder = await temporaryFolder();
  const held = holdWorld(folder.path);
  const file = path.join(folder.path, "cluster.yml");
  const describe: InWorld["describe"] = (text, engine = "", api = "off") =>
    store.specs.write(
      file,
      `version: 1\nname: sweep\nprovider: world\nengine: { install: never, api: "${api}"${engine} }\n${text}`,
    );
  await describe(groups);
  const clock = new JumpingClock(Date.now());
  const now = (): number => clock.now();
  let watcher: (call: string) => void = () => {};
  const watch: Around["watch"] = (moment, call) => moment === "after" && watcher(call);
  const world = async () => worldProvider(folder.path, traits, { now, ...(traits.balances && { watch }) });
  const deps = testDependencies(folder.path, {
    store,
    clock,
    random: () => 0.5,
    providers: { world, elsewhere: world },
    connect: worldConnect(folder.path, { now, watch }),
    ...own,
  });
  const source = { kind: "file", path: file } as const;
  const home = { path: path.join(folder.path, ".belt") };
  const withCluster: InWorld["with"] = async (work) => {
    await using cluster = await openDescribed(home, { spec: await loadSpec(source, [], deps), source }, deps);
    return await work(cluster);
  };
  let told = 0;
  return {
    events: deps.events,
    folder: folder.path,
    with: withCluster,
    withNamed: async (work) => {
      await using cluster = await openNamed(home, "sweep", deps);
      return await work(cluster);
    },
    up: (allowRemove = false) => withCluster((cluster) => cluster.up({ ...accepting, allowRemove }, signal)),
    world: () => readWorld(folder.path),
    change: (change) => changeWorld(folder.path, change),
    news: () => {
      const { ledger } = readWorld(folder.path);
      const news = ledger.slice(told);
      told = ledger.length;
      return news;
    },
    now,
    wait: (ms) => clock.sleep(ms, signal),
    watch: (told) => {
      watcher = told;
    },
    file: async () => (await store.specs.read(file)) ?? "",
    write: (text) => store.specs.write(file, text),
    describe,
    [Symbol.asyncDispose]: async () => {
      held[Symbol.dispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}

/** What who types `--yes` has agreed to. */
export const accepting = { acceptNoSpare: true, acceptPause: true, allowDataLoss: false, force: false };

/** The groups of so many managers and workers. */
export function groupsOf(managers: string, workers: string): string {
  return `groups:\n  managers: { role: manager, machines: "${managers}" }\n  workers: { role: worker, machines: "${workers}" }\n`;
}
