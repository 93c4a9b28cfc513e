import { writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it, vi } from "vitest";
import type { HostsFrom, InspectedHost } from "../../src/api/workspace.ts";
import type { HostReport } from "../../src/core/hosts/adopt/probe-hosts.ts";
import type { Change } from "../../src/core/plan/planned.ts";
import type { MachineState } from "../../src/providers/provider.ts";
import { BeltError } from "../../src/util/errors.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { aGivenHost, aMachine, aMachineSpec, aManagerNode, aSpec } from "../support/world.ts";
import { anOutcome, aView, belt, fakeCluster, libraryOf, noChanges, observed } from "./fakes.ts";

const report: HostReport = {
  name: "box1",
  address: "203.0.113.11",
  user: "ops",
  hostKey: "ssh-ed25519 SHA256:abc",
  hostname: "box1.lan",
  system: "Debian 13",
  architecture: "amd64",
  machineId: "",
  networks: [],
  isFiltered: false,
  engine: "26.1.5",
  storageDriver: "overlay2",
  swarm: "inactive",
  containers: 3,
  belongsTo: undefined,
  changes: ["write /etc/beltkit/cluster.json"],
  restart: { stops: 3 },
  obstacles: [],
  warnings: [],
  remarks: [],
};
const seen = (change: Partial<HostReport> = {}): InspectedHost => ({
  kind: "seen",
  name: "box1",
  report: { ...report, ...change },
});

describe("belt adopt", () => {
  it("says what would change, what would restart, and what stays", async () => {
    const { code, stdout } = await belt(["adopt", "box1"], { library: { probeHosts: async () => [seen()] } });
    expect([code, stdout]).toEqual([
      0,
      `box1 (203.0.113.11, ops): Debian 13 amd64, Docker Engine 26.1.5, 3 containers
  host key: ssh-ed25519 SHA256:abc
  would write /etc/beltkit/cluster.json
  would restart Docker Engine, which stops 3 containers
  unchanged: hostname box1.lan, storage driver overlay2, containers and their data
`,
    ]);
  });

  it("names what belt up would refuse, for hosts of the cluster file", async () => {
    const blockers = async () => [{ code: "guard.limit", message: "too many" } as const];
    const told = async (name: string) => {
      const probeHosts = async () => [{ ...seen(), name }];
      const library = { ...libraryOf(fakeCluster({ blockers })), probeHosts };
      return (await belt(["adopt", name, "--cluster", "shop"], { library })).stderr;
    };
    expect([await told("node1"), await told("box1")]).toEqual(["belt up would refuse: too many\n", ""]);
  });

  it("gives the same as JSON", async () => {
    const { stdout } = await belt(["adopt", "box1", "--json"], { library: { probeHosts: async () => [seen()] } });
    expect(JSON.parse(stdout)).toMatchObject({
      version: 1,
      hosts: [{ name: "box1", restart: { stops: 3 } }],
      failed: [],
    });
  });

  it("ends with code 1 where something is in the way", async () => {
    const library = {
      probeHosts: async () => [
        seen({
          obstacles: [{ kind: "problem", name: "box1", what: "too little disk" }],
          changes: [],
          restart: undefined,
        }),
      ],
    };
    const { code, stdout } = await belt(["adopt", "box1"], { library });
    expect(code).toBe(1);
    expect(stdout).toContain("  would change nothing\n");
    expect(stdout).toContain("  problem: too little disk\n");
  });

  const unknown = new BeltError(
    "ssh.host-key",
    "box1 presented a host key that is not in your known_hosts: ED SHA256:abc",
  );

  it("refuses a host key that nobody knows, and says how to take it", async () => {
    const look = vi.fn(
      async (): Promise<readonly InspectedHost[]> => [{ kind: "failed", name: "box1", error: unknown }],
    );
    const { code, stderr } = await belt(["adopt", "box1"], { library: { probeHosts: look } });
    expect(code).toBe(1);
    expect(stderr).toContain("SHA256:abc");
    expect(look).toHaveBeenCalledTimes(1);
  });

  it("shows it and asks before it is kept, when that was said", async () => {
    const look = vi
      .fn<(words: readonly string[], options: { hostKeys: string }) => Promise<readonly InspectedHost[]>>()
      .mockResolvedValueOnce([{ kind: "failed", name: "box1", error: unknown }])
      .mockResolvedValueOnce([seen()]);
    const refused = await belt(["adopt", "--accept-new", "box1"], { library: { probeHosts: look } });
    expect([refused.code, look.mock.calls.length]).toEqual([2, 1]);
    look.mockReset();
    look.mockResolvedValueOnce([{ kind: "failed", name: "box1", error: unknown }]).mockResolvedValueOnce([seen()]);
    const { code, stderr } = await belt(["adopt", "--accept-new", "box1", "--yes"], { library: { probeHosts: look } });
    expect(code).toBe(0);
    expect(stderr).toContain("SHA256:abc");
    expect(look.mock.calls.map(([, { hostKeys }]) => hostKeys)).toEqual(["strict", "accept-new"]);
  });

  it("prints the cluster file of a swarm that runs", async () => {
    const swarmFile = vi.fn(async () => "version: 1\n");
    const { stdout } = await belt(["adopt", "--swarm", "mg1", "--name", "found"], { library: { swarmFile } });
    expect(stdout).toBe("version: 1\n");
    expect(swarmFile).toHaveBeenCalledWith("mg1", { name: "found", jump: undefined }, expect.any(AbortSignal));
  });

  it("repeats the warnings of that file on standard error", async () => {
    const swarmFile = async () => "# The swarm\n# Warning: it takes no other node\nversion: 1\n";
    const { stderr } = await belt(["adopt", "--swarm", "mg1"], { library: { swarmFile } });
    expect(stderr).toBe("Warning: it takes no other node\n");
  });
});

describe("belt init", () => {
  const hostsFile = () =>
    vi.fn(async (_from: HostsFrom) => ({ text: "version: 1\n", understood: ["Found 1 manager and 1 worker."] }));

  it("prints a cluster file of the hosts that are named", async () => {
    const file = hostsFile();
    const { code, stdout } = await belt(["init", "a", "b", "--name", "shop", "--managers", "1"], {
      library: { hostsFile: file },
    });
    expect([code, stdout]).toEqual([0, "version: 1\n"]);
    expect(file).toHaveBeenCalledWith({
      name: "shop",
      hosts: ["a", "b"],
      input: undefined,
      managers: 1,
      jump: undefined,
    });
  });

  it("reads JSON where none is named, and calls the cluster as the folder is called", async () => {
    const file = hostsFile();
    for (const words of [[], ["-"]]) {
      const { stdout, stderr } = await belt(["init", ...words], {
        library: { hostsFile: file },
        stdin: '["10.0.0.1"]',
      });
      expect([stdout, stderr]).toEqual(["version: 1\n", "Found 1 manager and 1 worker.\n"]);
      expect(file).toHaveBeenLastCalledWith(expect.objectContaining({ input: { text: '["10.0.0.1"]' }, hosts: [] }));
    }
  });

  it.each(["inventory.ini", "hosts"])("reads a file that is there: %s", async (name) => {
    await using folder = await temporaryFolder();
    await writeFile(path.join(folder.path, name), "[managers]\nmg1\n");
    const file = hostsFile();
    await belt(["init", name], { library: { hostsFile: file }, cwd: folder.path });
    const input = { text: "[managers]\nmg1\n", file: name };
    expect(file).toHaveBeenLastCalledWith(expect.objectContaining({ input, hosts: [] }));
  });

  it("reads a file in UTF-16, and a folder of docker-machine", async () => {
    await using folder = await temporaryFolder();
    await writeFile(path.join(folder.path, "config.json"), '\uFEFF{"Name":"mg1"}', "utf16le");
    const file = hostsFile();
    for (const name of ["config.json", "."])
      await belt(["init", name], { library: { hostsFile: file }, cwd: folder.path });
    expect(file.mock.calls.map(([from]) => from.machineStore ?? from.input.text)).toEqual(['{"Name":"mg1"}', "."]);
  });

  it.each([
    ["version: 1\n", 0, ""],
    ["labels: { city: Zürich }\n", 2, "line 2 of hosts.csv is not UTF-8"],
  ])("takes a legacy encoding only if none of it gets into the file: %j", async (text, code, message) => {
    await using folder = await temporaryFolder();
    await writeFile(path.join(folder.path, "hosts.csv"), "name,notes\nmg1,Zürich\n", "latin1");
    const library = { hostsFile: async () => ({ text, understood: [] }) };
    const run = await belt(["init", "hosts.csv"], { library, cwd: folder.path });
    expect(run).toMatchObject({ code, stdout: code === 0 ? text : "", stderr: expect.stringContaining(message) });
  });

  it.each([
    [["inventry.ini"], "the file inventry.ini does not exist"],
    [["./hosts"], "the file ./hosts does not exist"],
    [["box1", "inventory.ini"], "inventory.ini is a file, and init takes either one file or a list of hosts"],
  ])("takes no file name for a host: %j", async (words, message) => {
    const file = hostsFile();
    const { code, stderr } = await belt(["init", ...words], { library: { hostsFile: file } });
    expect([code, stderr]).toEqual([2, expect.stringContaining(message)]);
    expect(file).not.toHaveBeenCalled();
  });

  it.each(["0", "1.5", "-1"])("takes no --managers=%s", async (number) => {
    expect((await belt(["init", "a", `--managers=${number}`])).code).toBe(2);
  });
});

describe("belt release", () => {
  it("is refused for machines that did not exist before", async () => {
    const { code, stderr } = await belt(["release", "node1", "--yes"], { library: libraryOf(fakeCluster()) });
    expect(code).toBe(2);
    expect(stderr).toContain("belt rm node1");
  });
});

describe("hosts that existed before", () => {
  const machine = (state: MachineState) => aMachine("box", state, { given: aGivenHost() });
  const running = aView("box", { provider: "ssh", machine: machine({ kind: "running" }) });

  it("are released by belt rm, too, which says so", async () => {
    const cluster = fakeCluster({
      observe: async () => observed([running, aView("node1")]),
      machines: { remove: async () => anOutcome({}) },
    });
    const released = await belt(["rm", "box", "--no-file"], { library: libraryOf(cluster), answers: ["y"] });
    expect(released.stderr).toMatch(/Releasing 1 host of cluster shop: box\n.*Release box\?/s);
    const removed = await belt(["rm", "node1", "--no-file"], { library: libraryOf(cluster), answers: ["y"] });
    expect(removed.stderr).toMatch(/Removing 1 machine of cluster shop: node1\n.*Remove node1\?/s);
  });

  it("are not called failed if they did not answer in time: they may only be slow", async () => {
    const late = { ...running, machine: machine({ kind: "failed", reason: "no answer", waitedMs: 6010 }) };
    const library = libraryOf(fakeCluster({ observe: async () => observed([late]) }));
    const { stdout } = await belt(["status"], { library });
    expect(stdout).toMatch(/^silent +1 +box$/m);
    expect((await belt(["ls"], { library })).stdout).toMatch(/^box .* silent$/m);
  });

  it("are not called by the names that Docker gives them", async () => {
    const silent = { ...running, machine: machine({ kind: "failed", reason: "no route" }) };
    const library = libraryOf(fakeCluster({ observe: async () => observed([silent]) }));
    expect((await belt(["ssh", "srv1"], { library })).stderr).toContain("It has box. belt swarm status shows");
  });
});

it("belt status fails for machines that never joined the swarm", async () => {
  const node = aManagerNode("mg1");
  const views = [aView("mg1", { node }), aView("node1")];
  const library = libraryOf(fakeCluster({ observe: async () => observed(views, { nodes: [node] }) }));
  expect((await belt(["status"], { library })).code).toBe(6);
});

it.each([
  ["manager", 6, /^swarm: not formed yet: belt up\n/],
  [undefined, 0, /^STATUS/],
] as const)("belt status without a swarm, of a machine with the role %s, ends with %i", async (role, code, text) => {
  const seen = observed([{ ...aView("mg1"), role }], { nodes: undefined, trouble: { kind: "silent" } });
  const library = libraryOf(fakeCluster({ observe: async () => seen }));
  expect(await belt(["status"], { library })).toMatchObject({ code, stdout: expect.stringMatching(text) });
  expect((await belt(["status", "--wait", "active=1"], { library })).stdout).toMatch(/^STATUS/); // no manager is asked
});

describe("belt up --accept-new", () => {
  const change: Change = {
    action: "create",
    machine: "box1",
    group: "workers",
    role: "worker",
    reason: "it is not there",
    risk: "none",
  };
  const host = { address: "203.0.113.11", privateAddress: undefined, user: undefined, port: undefined };
  const spec = aSpec(["box1", "box2"].map((name) => aMachineSpec(name, { host })));
  const cluster = fakeCluster({
    spec,
    up: async () => anOutcome({}),
    plan: async () => ({ ...noChanges, changes: [change] }),
  });

  it("has the hosts known that are to be taken, and shows their keys", async () => {
    const probeHosts = vi.fn(async () => [seen()]);
    const { code, stderr } = await belt(["up", "--yes", "--accept-new"], {
      library: { ...libraryOf(cluster), probeHosts },
    });
    expect([code, stderr]).toEqual([0, expect.stringContaining("box1: host key ssh-ed25519 SHA256:abc\n")]);
    expect(probeHosts.mock.calls).toEqual([
      [["box1"], expect.objectContaining({ hostKeys: "accept-new" }), expect.anything()],
    ]);
  });

  it("is never what --yes means", async () => {
    const probeHosts = vi.fn(async () => [seen()]);
    await belt(["up", "--yes"], { library: { ...libraryOf(cluster), probeHosts } });
    expect(probeHosts).not.toHaveBeenCalled();
  });
});
