import { duplexPair, Readable, Writable } from "node:stream";
import type { Cluster } from "../../src/api/types.ts";
import type { Host, Io, Library } from "../../src/cli/context.ts";
import { createInterrupts, type Interrupts } from "../../src/cli/host/interrupts.ts";
import { main } from "../../src/cli/main.ts";
import type { MachineView, Observed } from "../../src/core/observe/observed.ts";
import type { Disturbances, Plan } from "../../src/core/plan/planned.ts";
import type { Emit } from "../../src/state/events.ts";
import type { Outcome } from "../../src/state/result.ts";
import type { Clock } from "../../src/util/async/clock.ts";
import { FakeClock } from "../support/clock.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { aMachine, aMachineSpec, aSpec } from "../support/world.ts";

/** A stream that keeps what is written to it. */
export class Captured extends Writable {
  text = "";
  onText: ((text: string) => void) | undefined;

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.text += chunk.toString();
    this.onText?.(chunk.toString());
    done();
  }
}

/** A plan that wants nobody's word. */
export const undisturbed: Disturbances = { actions: [], guard: { verdict: "allowed", reasons: [], offer: undefined } };

/** A plan of nothing. */
export const noChanges: Plan = {
  changes: [],
  findings: [],
  prices: [],
  swarmError: undefined,
  swarm: { kind: "none" },
  disturbs: undisturbed,
};

/** What one run of a command line did. */
export interface Run {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** What a test says about the surroundings of a command. */
export interface Setting {
  readonly isTyped?: boolean;
  readonly library?: Partial<Library>;
  readonly host?: Partial<Host>;
  readonly env?: Readonly<Record<string, string>>;
  /** The answers that are typed, in order; with them there is a terminal. */
  readonly answers?: readonly string[];
  readonly stdin?: string;
  /** The width of a terminal. */
  readonly columns?: number;
  /** What progress is drawn on. */
  readonly screen?: Io["screen"];
  /** The working folder; `/home/me`, unless given. */
  readonly cwd?: string;
  readonly clock?: Clock;
  readonly interrupts?: Interrupts;
}

/** Runs a command line in this process against fakes. */
export async function belt(argv: readonly string[], setting: Setting = {}): Promise<Run> {
  const stdout = new Captured();
  const stderr = new Captured();
  const code = await main(argv, fakeIo(stdout, stderr, setting));
  return { code, stdout: stdout.text, stderr: stderr.text };
}

/** Surroundings in memory. Without answers there is no terminal. */
export function fakeIo(stdout: Captured, stderr: Captured, setting: Setting): Io {
  const hasTerminal = setting.answers !== undefined;
  const answers = [...(setting.answers ?? [])];
  const interrupts = setting.interrupts ?? createInterrupts({ say: () => {}, exit: () => {} });
  const stdin = Readable.from(setting.stdin === undefined ? [] : [setting.stdin]);
  return {
    stdin,
    stdout,
    stderr,
    terminal: { stdin: hasTerminal, stdout: hasTerminal, stderr: hasTerminal },
    isInBackground: () => false,
    isTyped: () => setting.isTyped ?? false,
    isInputPiped: () => setting.stdin !== undefined,
    screen: setting.screen,
    columns: setting.columns,
    env: { NO_COLOR: "1", ...setting.env },
    cwd: setting.cwd ?? "/home/me",
    clock: setting.clock ?? new FakeClock(),
    sleepInBackground: (ms, signal) =>
      setting.clock instanceof JumpingClock ? setting.clock.sleep(ms, signal, true) : new Promise(() => {}),
    waitedMs: () => 4200,
    streams: {
      stdin,
      stdout,
      stderr,
      size: () => undefined,
      onResize: () => () => {},
      setRawMode: () => {},
      term: "xterm",
    },
    interrupted: interrupts.signal,
    outputClosed: new AbortController().signal,
    holdInterrupts: () => interrupts.hold(),
    ask: async (question) => {
      stderr.write(`${question}\n`);
      return answers.shift();
    },
    askHidden: async (question) => {
      stderr.write(`${question}\n`);
      return answers.shift();
    },
    host: fakeHost(setting.host),
    library: fakeLibrary(setting.library),
    close: () => {},
  };
}

/** A host on which nothing is installed and nothing is there. */
export function fakeHost(change: Partial<Host> = {}): Host {
  return {
    uid: 0,
    pid: 4711,
    hostname: "laptop",
    platform: "linux",
    nodeVersion: "v26.0.0",
    ownCommand: ["/usr/bin/node", "/opt/belt.js"],
    beltVersion: async () => "1.2.3",
    findProgram: async () => undefined,
    runAttached: unscripted("runAttached"),
    runStreaming: unscripted("runStreaming"),
    serveSocket: unscripted("serveSocket"),
    openInBrowser: async () => false,
    answersAt: async () => true,
    writeFile: unscripted("writeFile"),
    makeFolder: unscripted("makeFolder"),
    openLog: async () => ({ append: async () => {}, close: async () => {} }),
    logsIn: async () => [],
    readText: async () => undefined,
    exists: async () => false,
    ...change,
  };
}

/** A library with one cluster, `shop`, that is in use; what is not scripted fails. */
export function fakeLibrary(change: Partial<Library> = {}): Library {
  const library: Library = {
    trusting: () => library,
    home: async () => "/home/me/.belt",
    clusterNames: async () => ["shop"],
    currentCluster: async () => "shop",
    useCluster: unscripted("useCluster"),
    open: unscripted("open"),
    clusterOfFile: async () => "shop",
    openDescribed: unscripted("openDescribed"),
    findLostId: async () => {},
    importCluster: unscripted("importCluster"),
    checkImport: unscripted("checkImport"),
    draftCluster: unscripted("draftCluster"),
    checkRestore: async ({ sets = [] }) => ({ sets, plainSets: sets, needs: [] }),
    clusterOfBackup: unscripted("clusterOfBackup"),
    probeHosts: unscripted("probeHosts"),
    hostsFile: unscripted("hostsFile"),
    swarmFile: unscripted("swarmFile"),
    newCluster: unscripted("newCluster"),
    clusterFile: unscripted("clusterFile"),
    knownNames: async () => ({ groups: ["managers", "workers"], machines: ["mg0", "node1", "node2"] }),
    templates: async () => [
      { name: "ha", summary: "Three managers and five workers." },
      { name: "quickstart", summary: "One manager and two workers." },
    ],
    firstTemplate: async () => "quickstart",
    templateText: unscripted("templateText"),
    stackTemplates: unscripted("stackTemplates"),
    stackTemplateText: unscripted("stackTemplateText"),
    providers: async () => ["local"],
    policy: unscripted("policy"),
    listProviders: unscripted("listProviders"),
    schema: async () => ({ type: "object" }),
    openImages: unscripted("openImages"),
    checkHost: unscripted("checkHost"),
    ...change,
  };
  return library;
}

/** A library whose every way to open a cluster gives this one; the emit function goes to `onOpen`. */
export function libraryOf(cluster: Cluster, onOpen: (emit: Emit) => void = () => {}): Partial<Library> {
  return {
    open: async (_name, emit) => {
      onOpen(emit);
      return cluster;
    },
    openDescribed: async (_description, emit) => {
      onOpen(emit);
      return cluster;
    },
  };
}

/** The machine names of the cluster of {@link fakeCluster}. */
export const shopNames = ["mg0", "node1", "node2"];

/** What a test says of a fake cluster: any part of it, or single methods of a subject. */
export type ClusterChange = Partial<Omit<Cluster, Subject>> & { readonly [Name in Subject]?: Partial<Cluster[Name]> };
type Subject =
  | "machines"
  | "nodes"
  | "file"
  | "state"
  | "access"
  | "backups"
  | "keys"
  | "tasks"
  | "stacks"
  | "services"
  | "volumes"
  | "watch";

/** A cluster `shop` of one manager and two workers, all running, in no swarm; what is not scripted fails. */
export function fakeCluster(given: ClusterChange = {}): Cluster {
  const { machines, nodes, file, state, access, backups, keys, ...change } = given;
  const specs = shopNames.map((name) =>
    aMachineSpec(name, name === "mg0" ? { role: "manager", group: "managers" } : {}),
  );
  return {
    name: "shop",
    id: "c1",
    folder: "/home/me/.belt/shop",
    spec: aSpec(specs),
    source: { kind: "file", path: "/home/me/cluster.yml" },
    provider: unscripted("provider"),
    check: async () => [],
    observe: async () => observed(shopNames.map((name) => aView(name))),
    warnings: async () => [],
    examine: async () => [],
    health: async () => [],
    balancer: async () => undefined,
    balancerAddress: async () => undefined,
    firewallFaults: async () => [],
    plan: async () => noChanges,
    blockers: async () => [],
    reopen: unscripted("reopen"),
    up: unscripted("up"),
    resumeRollout: unscripted("resumeRollout"),
    down: unscripted("down"),
    checkDown: unscripted("checkDown"),
    planScale: unscripted("planScale"),
    planRecovery: unscripted("planRecovery"),
    recover: unscripted("recover"),
    scale: unscripted("scale"),
    push: unscripted("push"),
    prune: unscripted("prune"),
    planPrune: unscripted("planPrune"),
    export: unscripted("export"),
    overview: {
      list: unscripted("overview.list"),
      map: unscripted("overview.map"),
      activity: unscripted("overview.activity"),
      revisions: unscripted("overview.revisions"),
      backups: unscripted("overview.backups"),
    },
    disks: { list: async () => [], planRemove: unscripted("planRemove"), remove: unscripted("remove") },
    [Symbol.asyncDispose]: async () => {},
    ...change,
    machines: { ...fakeMachines, ...machines },
    nodes: { ...fakeNodes, ...nodes },
    tasks: {
      list: unscripted("list"),
      logs: () => ({ [Symbol.asyncIterator]: () => ({ next: unscripted("logs") }) }),
      watch: () => ({ [Symbol.asyncIterator]: () => ({ next: unscripted("watch") }) }),
      stats: unscripted("stats"),
      exec: unscripted("exec"),
      copyFrom: unscripted("copyFrom"),
      copyTo: unscripted("copyTo"),
      forward: unscripted("forward"),
      run: unscripted("run"),
      ...change.tasks,
    },
    file: { edit: async () => unedited, write: unscripted("write"), ...file },
    state: { ...fakeState, ...state },
    access: { ...fakeAccess, ...access },
    backups: {
      source: unscripted("source"),
      take: unscripted("take"),
      prove: unscripted("prove"),
      restore: unscripted("restore"),
      damagedManagers: async () => [],
      strayManagers: async () => [],
      checkRestore: unscripted("checkRestore"),
      ...backups,
    },
    keys: { ...fakeKeys, ...keys },
    rotation: change.rotation ?? fakeRotation,
    volumes: {
      list: unscripted("volumes.list"),
      move: unscripted("volumes.move"),
      planMove: unscripted("volumes.planMove"),
      planCopy: unscripted("volumes.planCopy"),
      remove: unscripted("volumes.remove"),
      planRemoval: unscripted("volumes.planRemoval"),
      backUp: unscripted("volumes.backUp"),
      planBackup: unscripted("volumes.planBackup"),
      backups: unscripted("volumes.backups"),
      restore: unscripted("volumes.restore"),
      planRestore: unscripted("volumes.planRestore"),
      verify: unscripted("volumes.verify"),
      key: unscripted("volumes.key"),
      ...change.volumes,
    },
    stacks: {
      deploy: unscripted("deploy"),
      diff: unscripted("diff"),
      list: unscripted("list"),
      rollback: unscripted("rollback"),
      diffRollback: unscripted("diffRollback"),
      losses: async () => [],
      remove: unscripted("remove"),
      ...change.stacks,
    },
    services: {
      restart: unscripted("services.restart"),
      planRestart: unscripted("services.planRestart"),
      scale: unscripted("services.scale"),
      planScale: unscripted("services.planScale"),
      pin: unscripted("services.pin"),
      ...change.services,
    },
    watch: {
      run: unscripted("run"),
      status: unscripted("status"),
      pause: unscripted("pause"),
      resume: unscripted("resume"),
      planInstall: unscripted("planInstall"),
      install: unscripted("install"),
      uninstall: unscripted("uninstall"),
      unit: unscripted("unit"),
      otherRevision: async () => undefined,
      ...change.watch,
    },
  };
}

const fakeMachines: Cluster["machines"] = {
  create: unscripted("create"),
  bootstrap: unscripted("bootstrap"),
  check: unscripted("check"),
  remove: unscripted("remove"),
  resize: unscripted("resize"),
  upgrade: unscripted("upgrade"),
  planUpgrade: unscripted("planUpgrade"),
  power: unscripted("power"),
  restart: unscripted("restart"),
  connect: unscripted("connect"),
  engine: unscripted("engine"),
  limits: async () => undefined,
  standing: () => ({ state: "ready", lastFailure: undefined }),
};

const fakeNodes: Cluster["nodes"] = {
  init: unscripted("init"),
  join: unscripted("join"),
  change: unscripted("change"),
  unlock: unscripted("unlock"),
  unlockKey: unscripted("unlockKey"),
  evacuate: unscripted("evacuate"),
  planEvacuation: async () => ({ moves: [], bound: [], isOutage: false }),
  rebalance: unscripted("rebalance"),
  rollback: unscripted("rollback"),
  checkRollback: unscripted("checkRollback"),
  shifts: async () => [],
  judge: async () => ({ verdict: "allowed", reasons: [], offer: undefined }),
  shortages: async () => [],
  localVolumes: async () => ({ kind: "known", volumes: [] }),
  active: async () => "mg0",
  setActive: unscripted("setActive"),
};

const unedited = { change: { path: "cluster.yml", before: "", after: "" }, spec: aSpec([]) };

const fakeState: Cluster["state"] = {
  resources: async () => [],
  journal: () => [],
  refresh: unscripted("refresh"),
  lock: async () => ({ folder: undefined, swarm: undefined, swarmError: undefined }),
  interrupted: async () => undefined,
  takenDownBy: async () => undefined,
  leftovers: async () => undefined,
  async unfinished(observed, signal) {
    const [interrupted, rollout] = [await this.interrupted(), await this.unfinishedRollout(observed)];
    return { work: [], interrupted, rollout, leftovers: await this.leftovers(observed, signal) };
  },
  unfinishedRollout: async () => undefined,
  breakLock: unscripted("breakLock"),
  rollout: async () => undefined,
  stepMs: () => undefined,
  undoable: unscripted("undoable"),
  pauseRollout: unscripted("pauseRollout"),
};

const fakeAccess: Cluster["access"] = {
  list: async () => [],
  review: async () => ({ operators: [], findings: [] }),
  give: unscripted("give"),
  end: unscripted("end"),
  clientCertificates: async () => ({ folder: ".belt/shop/keys/client", replaced: undefined }),
};

const fakeRotation: Cluster["rotation"] = {
  status: async () => ({
    keys: [
      {
        key: "ssh",
        state: "present",
        since: "2026-01-01T00:00:00.000Z",
        rotated: { at: "2026-01-01T00:00:00.000Z", by: "anna on laptop" },
      },
      { key: "unlock-key", state: "absent" },
    ],
    findings: [],
  }),
  plan: async (request) => ({
    request,
    steps: [{ key: "ssh", state: "due", what: ["Add a new key."] }],
    restarts: [],
    guard: undefined,
    resumes: undefined,
    command: "belt rotate ssh",
  }),
  run: unscripted("rotation.run"),
  tokens: unscripted("rotation.tokens"),
};

const fakeKeys: Cluster["keys"] = {
  isLocked: async () => false,
  identity: unscripted("identity"),
  encrypt: unscripted("encrypt"),
  decrypt: unscripted("decrypt"),
};

/** A running machine and no node. */
export function aView(name: string, change: Partial<MachineView> = {}): MachineView {
  const last = shopNames.indexOf(name) + 1;
  return {
    name,
    group: name.startsWith("mg") ? "managers" : "workers",
    role: name.startsWith("mg") ? "manager" : "worker",
    provider: "local",
    machine: aMachine(
      name,
      { kind: "running" },
      { publicAddress: `192.0.2.${last}`, privateAddress: `10.0.0.${last}` },
    ),
    node: undefined,
    ...change,
  };
}

/** The world with these machines and no swarm. */
export function observed(machines: readonly MachineView[], change: Partial<Observed> = {}): Observed {
  return { machines, nodes: undefined, swarmError: "no machine is running", ...change };
}

/** Work that went well and changed something. It took 2.5 of the 4.2 seconds of {@link fakeIo}. */
export function anOutcome(change: Partial<Outcome> = {}): Outcome {
  return { kind: "done", failures: [], next: undefined, durationMs: 2500, phasesMs: {}, machines: [], ...change };
}

/** A pair of joined streams as a machine's socket. */
export const socketPair = duplexPair;

function unscripted(what: string): (...args: readonly unknown[]) => Promise<never> {
  return async () => {
    throw new Error(`not in the script: ${what}`);
  };
}
