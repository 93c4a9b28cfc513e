import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { fetchNode } from "../../release/binary/fetch-node.ts";
import { ociFiles, tarOf } from "../support/layered-image.ts";
import type { Outside } from "../support/outside.ts";
import { runShell, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { checkout, openSite, type Site } from "./arm64-site.ts";
import { execute } from "./execute.ts";
import { folderOf } from "./suites.ts";
import { openTranscript, type Transcript } from "./transcript.ts";

const binary = path.join(checkout, "release/out/belt-linux-arm64");
const slowly = { interval: 2000 };

let site: Site;
/** Its engine is the operator's own, with the containerd store, which keeps several platforms under one name. */
let laptop: Outside;
let env: Record<string, string>;
let transcript: Transcript;

/** Runs belt on this host, with its default time limits, and resolves with all that it printed. */
async function belt(line: string, expected = 0): Promise<string> {
  transcript.line(`$ belt ${line}`);
  const { code, stdout, stderr } = await startBelt(site.work, line.split(" "), { env }).ended;
  transcript.line(`${stderr}${stdout}`);
  expect(code, `belt ${line}`).toBe(expected);
  return `${stderr}${stdout}`;
}

/** Brings up `pi` as the manager of these workers. */
async function up(...workers: readonly string[]): Promise<string> {
  const { addresses } = site;
  const group = (role: string, names: readonly string[]) => ({
    role,
    hosts: Object.fromEntries(names.map((name) => [name, { address: addresses[name] }])),
  });
  await writeFile(
    path.join(site.work, "cluster.yml"),
    `version: 1
name: mixed
provider: ssh
ssh: { user: root }
engine: { api: operators }
firewall: { operators: [${addresses.operator}/32, 10.0.2.2/32] } # the second is this host on the network of QEMU
backup: { to: backups, volumes: { to: backups/volumes } }
watch:
  onActiveManagers: true
groups:
  managers: ${JSON.stringify(group("manager", ["pi"]))}
  ${workers.length > 0 ? `workers: ${JSON.stringify(group("worker", workers))}` : ""}
`,
  );
  return await belt("up --yes");
}

/** Deploys a stack of one service, `web`. Unless it `serves`, it has no overlay network, which takes a minute under emulation. */
async function deploy(
  stack: string,
  image: string,
  { volumes = [], serves = false, ...settings } = {},
  expected = 0,
): Promise<string> {
  const web = {
    image: `localhost:1/${image}`,
    volumes,
    stop_signal: "SIGKILL",
    deploy: { ...settings, ...(serves && { endpoint_mode: "dnsrr" }) },
    ...(!serves && { command: "/busybox sleep 1d", networks: ["host"] }),
  };
  const file = { services: { web }, volumes: { data: {} }, networks: { host: { external: true } } };
  await writeFile(path.join(site.work, "stack.yml"), JSON.stringify(file));
  return await belt(`stack deploy -c stack.yml --push ${stack}`, expected);
}

const where = (constraint: string) => ({ placement: { constraints: [constraint] } });

async function on(host: string, line: string): Promise<string> {
  return (await (host === "pi" ? site.pi : await site.native(host)).script(line)).trim();
}

/** The platform of each of a stack's tasks on a host. A file tells it: this host may run arm64 programs too. */
function tasksOn(host: string, stack: string): Promise<string> {
  return on(host, `for id in $(docker ps -qf name=${stack}_web); do docker exec $id /busybox cat /built-for; done`);
}

const rows = "/var/lib/docker/volumes/shop_data/_data/rows";

/** Gives the laptop a web server as the images `amd64`, `arm64` and `both`. */
async function buildImages(): Promise<void> {
  await laptop.script(
    `echo '{"features":{"containerd-snapshotter":true}}' >/etc/docker/daemon.json; systemctl restart docker`,
  );
  const copy = path.join(site.work, "busybox");
  await runShell(site.work, `PATH='${env.PATH}' ssh root@${site.addresses.pi} cat /bin/busybox >${copy}`);
  const programs = { amd64: await readFile("/bin/busybox"), arm64: await readFile(copy) };
  for (const name of ["amd64", "arm64", "both"]) {
    const variants = (name === "both" ? ["amd64", "arm64"] : [name]).map((architecture) => ({
      names: [`localhost:1/${name}:latest`],
      architecture,
      layers: [tarOf({ busybox: programs[architecture], "built-for": `${architecture}\n` })],
      settings: { Cmd: ["/busybox", "httpd", "-f"] },
    }));
    await writeFile(await laptop.pathOf("/root/image.tar"), tarOf(ociFiles(variants, gzipSync)));
    await laptop.run("docker", "load", "-i", "/root/image.tar");
  }
}

beforeAll(async () => {
  await execute("npm", "--prefix", checkout, "run", "build:binary", "--", "linux-arm64");
  await using fetched = await temporaryFolder();
  await fetchNode("linux-arm64", path.join(fetched.path, "node"));
  const cargo = ["-C", path.dirname(binary), path.basename(binary), "-C", fetched.path, "node/bin/node"];
  site = await openSite("arm64", ["pc", "laptop"], cargo);
  await on("pi", "mv /root/node/bin/node /usr/bin/");
  transcript = openTranscript(path.join(folderOf("arm64"), "belt.log"));
  laptop = await site.native("laptop");
  env = { ...site.env, DOCKER_HOST: `unix://${await laptop.pathOf("/run/docker.sock")}` };
  await buildImages();
});
afterAll(() => site?.[Symbol.asyncDispose]());

describe("an arm64 host", () => {
  it("gets an engine and a swarm, and a second up changes nothing", async () => {
    expect(await up()).toMatch(/1 of 1 nodes? ready/);
    expect(await up()).toContain("Nothing changed");
  });

  it("serves its engine with the cluster's certificates", async () => {
    const { output } = await runShell(
      site.work,
      `set -e; settings=$(belt env pi --shell sh); eval "$settings"
      echo $DOCKER_HOST $DOCKER_TLS_VERIFY; docker version -f '{{.Server.Arch}}'`,
    );
    expect(output).toContain(`tcp://${site.addresses.pi}:2376 1\narm64`);
  });

  it("does not answer a stranger", async () => {
    for (const port of [22, 2376, 2377])
      expect(await on("laptop", `timeout 3 bash -c ': </dev/tcp/${site.addresses.pi}/${port}' || echo $?`)).toBe("124");
  });

  it("runs a pushed stack, and refuses an image for amd64", async () => {
    expect(await deploy("shop", "amd64", {}, 1)).toContain("--platform linux/arm64");
    await deploy("shop", "arm64", { serves: true, volumes: ["data:/data"], labels: { "belt.backup": "stop" } });
    expect(await tasksOn("pi", "shop")).toBe("arm64");
  });

  it("forwards a port of the task", async () => {
    const forward = startBelt(site.work, ["forward", "shop_web", "0:80", "--json"], { env });
    try {
      const { ports } = await forward.event(({ event }) => event === "forwarding");
      expect(await (await fetch(`http://127.0.0.1:${ports[0].local}/built-for`)).text()).toBe("arm64\n");
    } finally {
      forward.interrupt();
      await forward.ended;
    }
  });

  it("backs a volume up and restores it", async () => {
    await on("pi", `seq 1000 >${rows}`);
    await belt("volume backup");
    await on("pi", `echo lost >${rows}`);
    expect(await belt("volume restore shop_data --replace")).not.toContain("come from");
    await on("pi", `seq 1000 | cmp - ${rows}`);
  });
});

describe("a swarm of an arm64 and an amd64 node", () => {
  const warning = "the files of shop_data come from arm64, but pc is amd64";

  it("forms", async () => {
    expect(await up("pc")).toContain("2 of 2 nodes ready");
  });

  it("gives each node its own platform of an image for both", async () => {
    await deploy("all", "both", { mode: "global" });
    expect([await tasksOn("pi", "all"), await tasksOn("pc", "all")]).toEqual(["arm64", "amd64"]);
    expect(await deploy("all", "both", { mode: "global" })).toContain("Nothing changed");
  });

  it("runs all replicas of an image for one platform on that node", async () => {
    expect(await deploy("one", "amd64", { replicas: 3 })).toContain("can run only on pc");
    expect(await tasksOn("pc", "one")).toBe("amd64\namd64\namd64");
    expect(await on("pi", "docker service ps one_web --format '{{.Node}}'")).toBe("pc\npc\npc");
    expect(await belt("evacuate pc --dry-run")).toMatch(/one_web.*platform of its image/);
    await belt("stack rm one --yes");
  });

  it("says beforehand why a service cannot run, and the printed constraint helps", async () => {
    const refusal = /needs an image for linux\/arm64 on pi.*Nothing was changed/s;
    expect(await deploy("odd", "amd64", where("node.platform.arch==aarch64"), 1)).toMatch(refusal);
    expect(await deploy("odd", "arm64", where("node.platform.arch==arm64"), 1)).toContain("aarch64 for arm64");
    const global = await deploy("odd", "amd64", { mode: "global" }, 1);
    expect(global).toMatch(refusal);
    await deploy("odd", "amd64", { mode: "global", ...where(/constraint (\S+)\./.exec(global)[1]) });
    expect(await tasksOn("pc", "odd")).toBe("amd64");
    await belt("stack rm odd --yes");
  });

  it("warns of a backup that is restored to the other architecture", async () => {
    expect(await belt("volume restore shop_data --node pc --as copy")).toContain(warning);
    await on("pc", `seq 1000 | cmp - ${rows.replace("shop_data", "copy")}`);
  });

  it("moves a volume only where its service can run, and warns of the other architecture", async () => {
    await deploy("shop", "arm64", { volumes: ["data:/data"] });
    expect(await belt("volume move shop_data pc", 4)).toContain("the image of shop_web is not built for that");
    await deploy("shop", "both", { volumes: ["data:/data"] });
    expect(await belt("volume move shop_data pc --dry-run")).toContain(warning);
    expect(await belt("volume move shop_data pc")).toContain(warning);
    expect(await tasksOn("pc", "shop")).toBe("amd64");
    await on("pc", `seq 1000 | cmp - ${rows}`);
  });

  it("relays the right platform to a machine that joins later", async () => {
    expect(await up("pc", "laptop")).not.toContain("joins without");
    await expect.poll(() => tasksOn("laptop", "all"), slowly).toBe("amd64");
  });
});

describe("belt on arm64", () => {
  it.each([
    ["the host's Node.js", "", "/usr/bin/node"],
    ["the single executable", ` --program ${binary}`, "/belt"],
  ])("watches with %s, installed from amd64", async (_, flags, program) => {
    await belt(`watch install pi --yes${flags}`);
    const running = await on("pi", "readlink /proc/$(systemctl show -P MainPID belt-watch-mixed)/exe");
    expect(running).toMatch(new RegExp(`${program}$`));
    expect(await belt("watch status")).toContain("pi");
  });

  it("forms a swarm as the single executable, once the hosts are released", async () => {
    await belt("down mixed --yes");
    expect(await site.formSwarm("/root/belt-linux-arm64", "pi", "pc")).toContain("2 of 2 nodes ready");
  });
});
