import { describe, expect, test } from "vitest";
import type { Finding } from "../../src/core/plan/planned.ts";
import { checkHost } from "../../src/ops/doctor/check-host.ts";
import { BeltError } from "../../src/util/errors.ts";
import type { HostView } from "../../src/util/process/this-host.ts";
import { belt, fakeCluster, libraryOf, type Run } from "./fakes.ts";

/** A host that has everything. */
const good: HostView = {
  uid: 0,
  platform: "linux",
  nodeVersion: "v26.0.0",
  memoryBytes: 4 * 1024 ** 3,
  freeBytes: async () => 100 * 1024 ** 3,
  findProgram: async (name) => `/usr/bin/${name}`,
  exists: async (path) => path.startsWith("/sys/module/"),
  readText: async (path) => texts[path],
};

const texts: Readonly<Record<string, string>> = {
  "/proc/sys/fs/inotify/max_user_instances": "8192\n",
  "/proc/filesystems": "nodev\toverlay\n",
};

const home = async () => ({ path: "/home/me/.belt" });

/** What the library finds on a host. */
const findings = (host: HostView, ...providers: readonly string[]): Promise<readonly Finding[]> =>
  checkHost({ host, env: {}, home, providers: async () => new Set(providers) });

/** What the command prints of the same. */
const doctor = (host: HostView, ...options: readonly string[]): Promise<Run> =>
  belt(["doctor", ...options], { library: { ...noCluster, checkHost: () => findings(host) } });

const noCluster = { clusterNames: async () => [], currentCluster: async () => undefined };

describe("belt doctor", () => {
  test("warns of what belt up would refuse, and ends with 0", async () => {
    const blocker = {
      code: "guard.removal",
      message: "this would remove node2; nothing was changed",
      hint: "Confirm.",
    } as const;
    const library = { ...libraryOf(fakeCluster({ blockers: async () => [blocker] })), checkHost: async () => [] };
    const { code, stdout } = await belt(["doctor", "--json"], { library });
    expect([code, JSON.parse(stdout).findings]).toEqual([
      0,
      [
        {
          check: "cluster shop",
          code: "guard.removal",
          severity: "warning",
          subject: "cluster shop",
          state: "warning",
          found: "belt up would refuse: this would remove node2",
          next: "Confirm.",
        },
      ],
    ]);
  });

  test("finds nothing wrong with a host that has everything, and ends with 0", async () => {
    const run = await doctor(good);
    expect(run.code).toBe(0);
    expect(run.stdout).toContain("0 problems, 0 warnings, 0 unknown.");
  });

  test.each<[string, Partial<HostView>, { check: string; state: Finding["kind"]; found?: string; next?: string }]>([
    ["no root", { uid: 1000 }, { check: "root", state: "problem", next: "sudo belt up" }],
    [
      "a missing package",
      { findProgram: async (name) => (name === "mmdebstrap" ? undefined : `/usr/bin/${name}`) },
      { check: "packages", state: "problem", next: "belt up --yes installs them, or: apt-get install mmdebstrap" },
    ],
    [
      "no docker command",
      { findProgram: async (name) => (name === "docker" ? undefined : `/usr/bin/${name}`) },
      { check: "docker client", state: "warning" },
    ],
    ["a full disk", { freeBytes: async () => 1024 }, { check: "disk", state: "warning" }],
    ["another system", { platform: "darwin" }, { check: "local machines", state: "problem" }],
    ["cgroup v2", { exists: async () => true }, { check: "cgroups", state: "ok", found: "version 2" }],
    [
      "few inotify instances",
      { readText: async () => "128" },
      { check: "inotify", state: "ok", found: "128 instances per user; belt raises it while there are local machines" },
    ],
    ["no list of modules", { exists: async () => false }, { check: "module ip_vs", state: "unknown" }],
    [
      "a kernel without ip_vs",
      { exists: async () => false, readText: async () => "kernel/net/vxlan.ko:" },
      { check: "module ip_vs", state: "warning" },
    ],
    [
      "a module that is not loaded",
      {
        exists: async () => false,
        readText: async (path) => (path.endsWith("modules.dep") ? "kernel/net/ip_vs.ko.xz:" : undefined),
      },
      { check: "module ip_vs", state: "ok", found: "not loaded; belt loads it before machines start" },
    ],
    [
      "a kernel without encryption for overlays",
      { exists: async () => false, readText: async () => "kernel/net/vxlan.ko:" },
      { check: "module esp4", state: "warning", found: "missing: encrypted overlay networks do not work" },
    ],
    [
      "a module that loads by itself",
      {
        exists: async () => false,
        readText: async (path) => (path.endsWith("modules.dep") ? "kernel/net/ipv4/esp4.ko.xz:" : undefined),
      },
      { check: "module esp4", state: "ok", found: "not loaded; the kernel loads it at its first use" },
    ],
    [
      "a kernel without overlayfs",
      { exists: async () => false, readText: async () => "kernel/net/vxlan.ko:" },
      { check: "module overlay", state: "warning" },
    ],
  ])("sees %s, as the library does", async (_what, change, finding) => {
    const host = { ...good, ...change };
    const { findings: printed } = JSON.parse((await doctor(host, "--json")).stdout);
    expect(printed).toContainEqual(expect.objectContaining(finding));
    const { check: name, state: kind } = finding;
    expect(await findings(host)).toContainEqual(expect.objectContaining({ name, kind }));
  });

  test("what only local machines lack is a note if all clusters here are elsewhere", async () => {
    const bare: HostView = { ...good, uid: 1000, findProgram: async () => undefined, exists: async () => false };
    const kinds = async (...providers: readonly string[]) =>
      new Set((await findings(bare, ...providers)).map(({ kind }) => kind));
    expect(await kinds()).toContain("problem");
    expect(await kinds("ssh", "local")).toContain("problem");
    expect(await kinds("ssh", "hetzner")).toEqual(new Set(["ok", "warning", "advice"]));
    const library = { ...noCluster, checkHost: () => findings(bare, "ssh") };
    const run = await belt(["doctor"], { library });
    expect(run.code).toBe(0);
    expect(run.stdout).not.toMatch(/packages|module|memory/);
    expect(JSON.parse((await belt(["doctor", "--json"], { library })).stdout).findings).toContainEqual(
      expect.objectContaining({ check: "packages", state: "advice", provider: { name: "local", unused: true } }),
    );
  });

  test("beside a local cluster, one of existing hosts shows only those local checks that decide the exit code", async () => {
    const cluster = fakeCluster({ spec: { ...fakeCluster().spec, provider: "ssh", machines: [] } });
    const library = { ...libraryOf(cluster), checkHost: () => findings({ ...good, uid: 1000 }, "ssh", "local") };
    const { stdout } = await belt(["doctor"], { library });
    expect(stdout).toMatch(/^problem +root/m);
    expect(stdout).not.toMatch(/packages|module|memory/);
  });

  test("names the package of modprobe where that is missing", async () => {
    const findProgram = async (name: string) => (name === "modprobe" ? undefined : `/usr/bin/${name}`);
    const found = await findings({ ...good, findProgram, exists: async () => false });
    expect(found).toContainEqual(
      expect.objectContaining({ name: "module vxlan", fix: "apt-get install kmod && modprobe vxlan" }),
    );
  });

  test("ends with 1 when there is a problem, and goes on when one look fails", async () => {
    const exists = async () => {
      throw new Error("EIO");
    };
    const run = await doctor({ ...good, uid: 1000, exists }, "--json");
    expect(run.code).toBe(1);
    expect(JSON.parse(run.stdout)).toMatchObject({ version: 1, healthy: false });
    expect(run.stdout).toContain("EIO");
  });
});

test("belt doctor also tells what endangers the cluster that is meant here", async () => {
  const warnings = async () => ["mg1 has only 12 MiB free for its engine, which is a manager"];
  const library = { checkHost: () => findings(good), open: async () => fakeCluster({ warnings }) };
  const run = await belt(["doctor"], { library });
  expect(run.stdout).toMatch(/^warning +cluster shop +mg1 has only 12 MiB free/m);
  const lost = async () => Promise.reject(new Error("its folder is damaged"));
  expect((await belt(["doctor"], { library: { ...library, open: lost } })).stdout).toMatch(
    /^unknown +cluster +its folder is damaged/m,
  );
});

test("belt doctor counts an invalid cluster file as a problem", async () => {
  const open = async () => Promise.reject(new BeltError("spec.invalid", "cluster.yml has 3 problems"));
  const run = await belt(["doctor"], { library: { checkHost: () => findings(good), open } });
  expect(run.stdout).toMatch(/^problem +cluster +cluster.yml has 3 problems/m);
  expect([run.code, run.stdout.trimEnd().split("\n").at(-1)]).toEqual([1, "1 problem, 0 warnings, 0 unknown."]);
});
