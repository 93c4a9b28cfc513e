import { writeFile } from "node:fs/promises";
import path from "node:path";
import type { Library } from "../../src/cli/context.ts";
import { clusterFileJsonSchema } from "../../src/config/schema/json-schema.ts";
import type { HostReport } from "../../src/core/hosts/adopt/probe-hosts.ts";
import type { ImageInfo } from "../../src/providers/image-info.ts";
import { newIdentity, sealFor } from "../../src/state/seal.ts";
import type { SeenLock } from "../../src/state/store.ts";
import { anOutcome, aView, belt, fakeCluster, libraryOf, noChanges, observed } from "../../test/cli/fakes.ts";
import { logOf, sampleEvents } from "../../test/cli/report/sample-log.ts";
import { aBackup } from "../../test/support/sealed-backup.ts";
import { temporaryFolder } from "../../test/support/temporary.ts";
import { aMachine, aManagerNode, aNode } from "../../test/support/world.ts";

/**
 * What commands print with `--json`, by the command's name: the program itself prints it, about a cluster in memory with one manager
 * and one worker. Each list has one item.
 */
export async function jsonSamples(): Promise<ReadonlyMap<string, unknown>> {
  await using folder = await temporaryFolder();
  const identity = await newIdentity();
  await writeFile(
    path.join(folder.path, "shop-20261217T060000Z.age"),
    await sealFor(identity, JSON.stringify(aBackup())),
  );
  const log = logOf(sampleEvents());
  const readText = async (file: string): Promise<string | undefined> => {
    if (file.endsWith(".html")) return undefined;
    return file.endsWith(".log") ? log : identity.reveal();
  };
  const setting = { library, cwd: folder.path, host: { readText, writeFile: async () => {} } };
  const samples = new Map<string, unknown>();
  for (const [name, words] of Object.entries(calls)) {
    const { stdout } = await belt([...name.split(" "), ...words, "--json"], setting);
    const document: object = JSON.parse(stdout.replaceAll(folder.path, "/srv/backups"));
    if ("error" in document) throw new Error(`belt ${name} failed: ${stdout}`);
    samples.set(name, shortened(document));
  }
  return samples;
}

/** The commands, each with the words after it. */
const calls: Readonly<Record<string, readonly string[]>> = {
  adopt: ["10.0.0.11"],
  "access ls": [],
  keys: [],
  backup: ["--to=.", "--recipient=age1…"],
  "backup ls": ["."],
  "backup verify": [".", "--identity=key.txt"],
  "backup prune": [".", "--keep=7d"],
  "cluster ls": [],
  "disk ls": [],
  "disk rm": ["db1/data", "--yes"],
  doctor: [],
  explain: ["engine.install"],
  "image ls": [],
  inspect: ["mg0"],
  ip: ["mg0"],
  "lock show": [],
  ls: [],
  plan: [],
  policy: ["aws"],
  "provider ls": [],
  ps: [],
  refresh: [],
  report: ["up.log"],
  "rollout status": [],
  stats: [],
  "stack diff": ["shop", "-c", "stack.yml"],
  "stack ls": [],
  "stack template": [],
  status: [],
  "swarm status": [],
  "template ls": [],
  version: [],
  "volume backups": [],
  "volume ls": [],
  "watch pause": [],
  "watch resume": [],
  "watch status": [],
};

const made = "2026-12-17T06:00:00.000Z";
const hostKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5…";
const leader = aManagerNode("mg0", { manager: { leader: true, reachability: "reachable", address: "10.0.0.1:2377" } });
const place = { hostKey, createdAt: made, privateAddress: "10.0.0.1" };
const view = { ...aView("mg0", { node: leader }), machine: aMachine("mg0", { kind: "running" }, place) };
const swarm = observed([view, aView("node1", { node: aNode("node1") })], {
  nodes: [leader, aNode("node1")],
  swarmError: undefined,
});
const holder: SeenLock = {
  number: 7,
  pid: 4242,
  startTime: "8812",
  boot: "b1",
  host: "laptop",
  user: "anna",
  command: "belt up",
  typed: "belt up shop.yml",
  since: made,
  beatMs: Date.parse(made),
  owner: "alive",
};
const report: HostReport = {
  name: "box1",
  address: "10.0.0.11",
  user: "ops",
  hostKey,
  hostname: "box1",
  system: "Debian 13",
  architecture: "amd64",
  machineId: "5f0c…",
  networks: [],
  isFiltered: false,
  engine: "26.1.5",
  storageDriver: "overlay2",
  swarm: "inactive",
  containers: 3,
  belongsTo: undefined,
  obstacles: [],
  remarks: [],
  warnings: [],
  changes: ["write /etc/beltkit/cluster.json"],
  restart: { stops: 3 },
};

const task = { id: "q7k2m9x4c1v8b5n3z6l0p2w4e", name: "web.1", node: "node1" };

const disk = {
  id: "4711",
  clusterId: "c1",
  clusterName: "shop",
  machine: "db1",
  name: "data",
  provider: "hetzner",
  region: "fsn1",
  sizeGiB: 100,
  attachedTo: undefined,
  mount: "/srv/data",
  uuid: "",
  isNew: false,
  price: { currency: "EUR", hourly: 0.006 },
};

const cluster = fakeCluster({
  disks: { list: async () => [disk], planRemove: async () => [disk], remove: async () => {} },
  balancer: async () => ({
    kind: "found",
    name: "shop-1f3a",
    addresses: ["203.0.113.10"],
    ports: [{ port: 443, to: 8443 }],
    targets: [{ name: "node1", state: "in", health: [{ port: 443, status: "healthy" }] }],
  }),
  tasks: {
    list: async () => [
      {
        ...task,
        service: "web",
        state: "failed",
        desiredState: "shutdown",
        reason: "it ran out of memory, and was killed",
        image: "nginx:1.27",
        containerId: "3f9a…",
        updatedAt: made,
        ports: [],
      },
      {
        ...task,
        id: "h2d6s8j1f5g9t3y7u0i4o8a6r",
        service: "web",
        state: "running",
        desiredState: "running",
        reason: null,
        image: "nginx:1.27",
        containerId: "81c4…",
        updatedAt: made,
        ports: [{ mode: "ingress", protocol: "tcp", published: 8080, target: 80 }],
      },
    ],
    stats: async () => ({
      tasks: [
        {
          ...task,
          cpuPercent: 12.5,
          memoryBytes: 8_388_608,
          memoryLimitBytes: 268_435_456,
          receivedBytes: 52_000,
          sentBytes: 910_000,
          readBytes: 4096,
          writtenBytes: 0,
          processes: 3,
        },
      ],
      failures: [{ node: "node2", message: "node2 is down" }],
    }),
  },
  observe: async () => swarm,
  plan: async () => ({
    ...noChanges,
    changes: [
      {
        action: "create",
        machine: "node2",
        group: "workers",
        role: "worker",
        reason: "is in the file and does not exist",
        risk: "none",
      },
    ],
    prices: [{ currency: "EUR", hourly: 0.0192, unknown: [] }],
    images: [{ provider: "hetzner", image: "ubuntu-24.04", id: "161547269" }],
    swarm: {
      kind: "healthy",
      managers: { count: 1, answering: 1, mayFail: 0, silent: [] },
      isShort: false,
      nodes: { count: 2, ready: 2 },
      missing: [],
    },
  }),
  access: {
    review: async () => ({
      operators: [
        { name: "anna", key: hostKey, since: made, until: made, certifiedUntil: made, ended: false, machines: ["mg1"] },
      ],
      findings: [],
    }),
  },
  state: {
    lock: async () => ({ folder: holder, swarm: undefined, swarmError: undefined }),
    refresh: async () => anOutcome(),
    rollout: async () => ({
      resumable: { change: { kind: "engine" }, options: { holdMs: 300_000 }, targets: ["node2"] },
      command: "belt upgrade engine",
      flags: ["--hold", "5m"],
      startedAt: made,
      user: "anna",
      host: "laptop",
      state: "paused",
      done: ["node1"],
      underWay: [],
      failed: [],
      left: ["node2"],
      undo: { command: "belt upgrade engine", startedAt: made, machines: ["node1"] },
      pausing: undefined,
      stop: { kind: "paused", at: made, by: "ben on desk" },
      next: ["upgrade", "engine", "node2", "--hold", "5m"],
    }),
  },
  volumes: {
    list: async () => ({
      volumes: [
        {
          name: "shop_db",
          node: "node1",
          role: "volume",
          storage: "local",
          bytes: 41_943_040,
          services: ["shop_db"],
          containers: [],
          twins: ["node2"],
          movedTo: null,
          lastBackup: "2026-12-17T06:00:00.000Z",
        },
      ],
      unknown: [],
      unfinished: [],
    }),
    backups: async () => [
      {
        id: "5849708a",
        volume: "shop_db",
        cluster: "shop",
        node: "node1",
        machineId: "4711",
        at: "2026-12-17T06:00:00.000Z",
        method: "stop",
        bytes: 41_943_040,
      },
    ],
  },
  stacks: {
    diff: async () => ({
      stack: "shop",
      isTakeover: false,
      isUnfinished: false,
      warnings: [],
      services: [
        {
          service: "shop_web",
          action: "update",
          restarts: true,
          fields: [{ field: "image", from: "web:1", to: "web:2" }],
        },
      ],
      creates: [{ kind: "secret", name: "shop_key_5f0c2b9e71d4" }],
    }),
    list: async () => [
      {
        name: "shop",
        services: [{ name: "shop_web", ready: 3, desired: 3 }],
        revisions: [
          {
            number: 4,
            state: "good",
            by: "anna on laptop",
            at: made,
            restores: 2,
            changes: [{ service: "shop_web", from: "web:2", to: "web:1" }],
            images: [{ service: "shop_web", image: "web:1" }],
          },
        ],
      },
    ],
  },
  watch: {
    pause: async () => {},
    resume: async () => {},
    status: async () => ({
      revision: { by: "anna on laptop", at: made },
      pausedBy: undefined,
      watchers: [{ who: "root on mg0", ageMs: 12_000, isAlive: true }],
      tries: [{ machine: "node1", restarts: 1, creates: 0 }],
      alerts: ["node1 is down; it is being restarted"],
    }),
  },
  backups: {
    source: async () => ({ view, report: { verdict: "allowed", reasons: [], offer: undefined } }),
    take: async ({ place: { name } }) => ({ path: `${name}/shop-20261217T060000Z.age`, machine: "mg0", size: 133_120 }),
  },
});

const image: ImageInfo = {
  name: "debian-13-docker",
  state: "ready",
  base: "debian-13",
  engine: "26.1.5",
  bytes: 312_475_648,
  createdAt: made,
};
const unused = async (): Promise<never> => {
  throw new Error("no sample needs this");
};

const library: Partial<Library> = {
  ...libraryOf(cluster),
  checkHost: async () => [
    {
      kind: "problem",
      name: "packages",
      what: "mmdebstrap is missing",
      code: "local.packages",
      severity: "problem",
      subject: "packages",
      commands: [["belt", "up", "--yes"]],
      fix: "belt up --yes",
    },
  ],
  probeHosts: async () => [{ kind: "seen", name: "box1", report }],
  policy: async (_, options) => (options?.dns ? "{ … for DNS … }" : "{ … }"),
  schema: async () => clusterFileJsonSchema({}),
  stackTemplates: async () => [{ name: "wordpress", summary: "WordPress with MySQL, on port 8080." }],
  openImages: async () => ({
    store: { list: async () => [image], build: unused, keep: unused, exclusively: unused, remove: unused },
    check: unused,
    bake: unused,
    [Symbol.asyncDispose]: async () => {},
  }),
  listProviders: async () => [
    {
      name: "local",
      kind: "built-in",
      title: "Machines on this Linux host (systemd-nspawn)",
      path: undefined,
      version: undefined,
      standing: "trusted",
      problem: undefined,
    },
  ],
};

/** The same with one item in each list. */
function shortened(value: unknown): unknown {
  if (Array.isArray(value)) return value.slice(0, 1).map(shortened);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, own]) => [key, shortened(own)]));
}
