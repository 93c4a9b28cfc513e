import { execFileSync } from "node:child_process";
import { chmod, mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { hostsOf, refuseElsewhere } from "../../src/providers/local/requirements.ts";
import type { ProviderContext } from "../../src/providers/provider.ts";
import { FakeClock } from "../support/clock.ts";
import { temporaryFolder } from "../support/temporary.ts";

function context(change: Partial<ProviderContext>): ProviderContext {
  const run = () => Promise.reject(new Error("nothing may be run here"));
  return { clock: new FakeClock(), random: () => 0, env: {}, run, uid: 0, platform: "linux", ...change };
}

describe("where machines cannot be made", () => {
  it("root on Linux is not", async () => {
    expect(await refuseElsewhere(context({}))).toBeUndefined();
  });

  it("another user on Linux is told all ways to a swarm", async () => {
    expect(await refuseElsewhere(context({ uid: 1000 }))).toEqual({
      message: "the local provider needs root to create machines",
      hint: "Create a swarm with Docker running: belt up laptop; or as root: sudo belt up; or on your existing hosts: belt adopt HOST; or in a cloud: belt template ls",
    });
  });

  it("a cloud's credentials are seen, and nothing is promised of them", async () => {
    const env = { DIGITALOCEAN_ACCESS_TOKEN: "t", AWS_PROFILE: "p", AWS_ACCESS_KEY_ID: "k", AZURE_SUBSCRIPTION_ID: "" };
    const problem = await refuseElsewhere(context({ uid: 1000, env }));
    expect(problem?.message).toContain(
      "credentials for DigitalOcean, AWS are set, but the local provider does not use them",
    );
    expect(problem?.hint).toContain("as root: sudo belt up");
  });

  it("another system is sent to a host that the SSH configuration names", async () => {
    await using home = await temporaryFolder();
    await mkdir(path.join(home.path, ".ssh"));
    await writeFile(path.join(home.path, ".ssh/config"), "Host *\n  User me\nHost box1 box2\n");
    const problem = await refuseElsewhere(context({ platform: "darwin", uid: 501, env: { HOME: home.path } }));
    expect(problem?.message).toBe("the local provider needs Linux, but this is macOS");
    expect(problem?.hint).toContain("ssh -t box1 sudo belt up");
  });

  it("another system without such a host is told what to do on a Linux machine", async () => {
    await using home = await temporaryFolder();
    const problem = await refuseElsewhere(context({ platform: "win32", env: { HOME: home.path } }));
    expect(problem).toMatchObject({
      message: expect.stringContaining("Windows"),
      hint: expect.stringContaining("as root on Linux: sudo belt up"),
    });
  });
});

it("a user whom the folder of machines keeps out is sent to sudo, and is never told that there are none", async () => {
  await using folder = await temporaryFolder();
  // No mode keeps root out, so root becomes nobody once the modules are loaded.
  const script = `
    import { local } from ${JSON.stringify(import.meta.resolve("../../src/providers/local/index.ts"))};
    if (process.getuid() === 0) process.setuid(65534);
    const provider = await local.open({ env: process.env, uid: process.getuid(), platform: "linux" });
    const id = "0".repeat(32);
    const calls = [
      provider.list(id), provider.clusters("shop"), provider.shared.inspect({ clusterId: id }),
      provider.images.list(), provider.images.remove("debian-13"),
    ];
    const ends = await Promise.allSettled(calls);
    console.log(JSON.stringify(ends.map(({ reason }) => [reason?.code, reason?.message, reason?.hint])));`;
  const root = path.join(folder.path, "machines");
  await chmod(folder.path, 0o000);
  try {
    const env = { BELT_LOCAL_ROOT: root };
    const printed = execFileSync(process.execPath, ["--input-type=module", "--eval", script], { env });
    const message = `the local provider needs root to use this host's machines and images in ${root}`;
    const refusal = ["provider.requirements", message, "Run the same command with sudo."];
    expect(JSON.parse(printed.toString())).toEqual(Array(5).fill(refusal));
  } finally {
    await chmod(folder.path, 0o700);
  }
});

describe("the hosts of an SSH configuration", () => {
  it.each([
    ["Host a\n", ["a"]],
    ["  host a b-1.example\n", ["a", "b-1.example"]],
    ["Host * !c ?x web-*\n", []],
    ["HostName a\nMatch host b\n# Host c\n", []],
  ])("%j", (text, expected) => {
    expect(hostsOf(text)).toEqual(expected);
  });
});
