import { once } from "node:events";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { getCallSites } from "node:util";
import type { Clock } from "../../../src/util/async/clock.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import type { CloudMachine } from "../../support/clouds/hosts.ts";
import { openNetworkClock } from "../../support/clouds/network-clock.ts";
import { passing } from "../../support/many-machines.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { changeWorld, holdWorld, readWorld, type World } from "../../support/world/state.ts";
import { worldHosts } from "./cloud-hosts.ts";
import { type FakeCloud, fakeClouds, loadState, saveState } from "./fake-clouds.ts";
import { type Fixture, readFiles, writeFiles } from "./files.ts";
import { type Belt, mustSucceed, type Program, run } from "./program.ts";

/** A project, with the account of its fake cloud and the hosts behind that. */
export interface CloudFixture extends Fixture {
  readonly cloud: unknown;
  readonly started: readonly CloudMachine[];
  readonly world: World;
}

/** A program in this process, on virtual time, beside a fake cloud whose machines form a simulated swarm. */
export interface CloudRig extends AsyncDisposable {
  readonly project: string;
  readonly cloud: FakeCloud;
  /** Runs commands in the project, with these options. */
  beltWith(...options: readonly string[]): Belt;
  /** Runs commands in an empty folder of another operator. */
  readonly elsewhere: Belt;
  world(): World;
  /** Lets all come to an end that the cloud has begun. */
  settle(): Promise<void>;
  /** Is told of each call to a host from now on, once it has taken effect. */
  watch(told: () => void): void;
  /** Everything as it is at this moment. */
  save(): Omit<CloudFixture, "listed">;
}

const startMs = Date.UTC(2026, 0, 1);

/** A clock on which no deadline expires: virtual time also moves while the host is only slow, as when it loads a module. */
export function withoutDeadlines(clock: Clock): Clock {
  return {
    now: () => clock.now(),
    elapsed: () => clock.elapsed(),
    sleep: async (ms, signal) => {
      const frames = getCallSites(6, { sourceMap: false }).map(({ scriptName }) => scriptName);
      const caller = frames.slice(1).find((frame) => !frame.includes("/util/async/clock."));
      if (!caller?.includes("/util/async/deadline.")) return await clock.sleep(ms, signal);
      if (!signal.aborted) await once(signal, "abort");
      throw signal.reason;
    },
  };
}

/** Opens the rig with an empty project and account, or with those of a fixture. */
export async function openCloudRig(program: Program, provider: string, from?: CloudFixture): Promise<CloudRig> {
  await using made = new AsyncDisposableStack();
  const { path: folder } = made.use(await temporaryFolder());
  made.use(holdWorld(folder));
  const [project, other] = [path.join(folder, "project"), path.join(folder, "other")];
  await Promise.all([mkdir(project), mkdir(other)]);
  const network = made.use(openNetworkClock(startMs));
  const { clock } = network;
  let watcher = (): void => {};
  const behind = worldHosts(folder, { now: () => clock.now(), watch: (moment) => moment === "after" && watcher() });
  const cloud = await fakeClouds[provider]?.({ clock, hosts: behind.hosts });
  if (!cloud) throw new Error(`${provider} has no fake`);
  network.watch(made.use(cloud.fake));
  if (from) {
    await clock.advance(from.atMs - startMs);
    for (const machine of from.started) await behind.hosts.start(machine, undefined);
    loadState(cloud, from.cloud);
    changeWorld(folder, () => withOperatorsLines(from));
    writeFiles(project, from.files);
  }
  const parts = { run: runProcess, providers: program.providers, connect: behind.connect };
  const beltIn = (cwd: string, options: readonly string[]): Belt =>
    mustSucceed((words) =>
      passing(
        clock,
        run(program, { cwd, clock: withoutDeadlines(clock), env: cloud.env, parts }, [...words, ...options]),
      ),
    );
  const opened = made.move();
  return {
    project,
    cloud,
    beltWith: (...options) => beltIn(project, options),
    elsewhere: beltIn(other, []),
    world: () => readWorld(folder),
    settle: async () => {
      await clock.advance(600_000);
      cloud.state.agenda.catchUp();
    },
    watch: (told) => {
      watcher = told;
    },
    save: () => ({
      atMs: clock.now(),
      files: readFiles(project),
      cloud: saveState(cloud),
      started: behind.started,
      world: { ...readWorld(folder), ledger: [], looks: {} },
    }),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

/** Recordings have only the key of each operator. These are the whole lines that the releases write. */
function withOperatorsLines({ world, files }: CloudFixture): CloudFixture["world"] {
  const { operators = [] } = JSON.parse(files[".belt/shop/operators.json"]?.text ?? "{}");
  const lineOf = (key: string): string => {
    const { name, until } = operators.find((one) => one.key === key) ?? {};
    return name ? `expiry-time="${until.replace(/\D/g, "").slice(0, 14)}" ${key} belt-access:${name}` : key;
  };
  const machines = Object.entries(world.machines).map(([name, one]) => [
    name,
    { ...one, authorizedKeys: one.authorizedKeys.map(lineOf) },
  ]);
  return { ...world, machines: Object.fromEntries(machines) };
}
