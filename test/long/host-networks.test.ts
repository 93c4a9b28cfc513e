import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Plan } from "../../src/core/plan/planned.ts";
import { busyboxTar } from "../support/busybox-image.ts";
import { type GivenHosts, keysOf, loginAt, openGivenHosts } from "../support/given-hosts.ts";
import { type Ended, endingOf, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

// The operator's connections come through `gate`, from an address in Docker's usual docker_gwbridge. No host has a route of its own to
// it: `gate` is their default gateway.
const operator = "172.18.200.1";
const nodes = ["alpha", "beta"];
const image = "localhost:1/box:1";

let hosts: GivenHosts;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;

const called = (name: string) => hosts.machines.find((one) => one.name === name) ?? expect.fail(`no host ${name}`);
const address = (name: string): string => called(name).privateAddress ?? "";
const on = async (name: string, line: string): Promise<string> => {
  const machine = hosts.machines.find((one) => one.name === name);
  if (!machine) throw new Error(`no host ${name}`);
  return (await hosts.run(machine, line)).trim();
};
const onNodes = (line: string) => Promise.all(nodes.map((name) => on(name, line)));
const run = (words: readonly string[], input = ""): Promise<Ended> =>
  startBelt(folder.path, words, { input, env: { PATH: hosts.own.env["PATH"] ?? "" } }).ended;

async function up(): Promise<string> {
  const ended = await run(["up", "--yes", "--json"]);
  return ended.code === 0 ? endingOf(ended) : `${ended.stdout}${ended.stderr}`;
}

/** Without the finding that the cluster has no firewall. */
async function plan(): Promise<Pick<Plan, "changes" | "findings">> {
  const { changes, findings }: Plan = JSON.parse((await run(["plan", "--json"])).stdout);
  return { changes, findings: findings.filter(({ kind }) => kind !== "exposed") };
}

function describeCluster({ jump = false, more = "" } = {}): Promise<void> {
  const way = jump ? `ssh: { jump: "${loginAt(called("gate"))}" }` : "";
  const text = `version: 1
name: narrow
provider: ssh
${way}
${more}
groups:
  managers: { role: manager, hosts: { mg1: { ${keysOf(called("alpha"))} } } }
  workers: { role: worker, hosts: { node1: { ${keysOf(called("beta"))} } } }
`;
  return writeFile(path.join(folder.path, "cluster.yml"), text);
}

/** The first line that each node's sshd sends to the operator. */
const greetings = () =>
  Promise.all(
    nodes.map((name) =>
      on("gate", `timeout 3 bash -c 'head -c 7 </dev/tcp/${called(name).publicAddress}/2202' || true`),
    ),
  );

/** Whether the largest packet that a container sends at once reaches another node, and how much of a download arrives. */
async function overOverlay(network: string): Promise<string> {
  await on("alpha", `docker network create -d overlay --attachable ${network}`);
  const container = `--init --network ${network} ${image} /bin/busybox`;
  await on("beta", `docker run -d --name ${network} ${container} httpd -f -h /bin`);
  const client = `for i in $(seq 30); do ping -c1 -W1 ${network} >/dev/null && break; sleep 1; done
mtu=$(cat /sys/class/net/eth0/mtu)
ping -c2 -W2 -s $((mtu - 28)) ${network} >/dev/null && echo $mtu passes || echo $mtu is lost
timeout 10 wget -qO- http://${network}/busybox | cmp -s - /bin/busybox && echo download arrives || echo download hangs
echo gateway $(cat /sys/class/net/eth1/mtu)`;
  const said = await on("alpha", `docker run --rm ${container} sh -c '/bin/busybox --install -s /bin; ${client}'`);
  await on("beta", `docker rm -f ${network}`);
  return said.replaceAll("\n", ", ");
}

beforeAll(async () => {
  hosts = await openGivenHosts([...nodes, "gate"], "debian-13-docker");
  folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  const routes = nodes.map((name) => `ip route add ${called(name).publicAddress} dev eth0 src ${operator}`);
  await on(
    "gate",
    `systemctl mask --now docker.socket docker; ip address add ${operator}/32 dev lo; ${routes.join(";")}`,
  );
  await onNodes(`set -e; systemctl stop docker.socket docker; rm -rf /etc/docker/beltkit; ip link delete docker0 || true
ip route replace default via ${address("gate")}; ip link set eth0 mtu 1400
sysctl -w net.ipv4.ipfrag_low_thresh=0 net.ipv4.ipfrag_high_thresh=0`); // fragments are lost, as in many networks
});
afterAll(async () => {
  await folder?.[Symbol.asyncDispose]();
  await hosts?.[Symbol.asyncDispose]();
});

describe("a new cluster on links of 1400 bytes, whose operator connects from Docker's usual bridge network", () => {
  it("is refused bridges of the user's that would lock the operator out, before anything is changed", async () => {
    const more = "engine: { daemon: { default-address-pools: [{ base: 172.18.0.0/16, size: 24 }] } }";
    await describeCluster({ jump: true, more });
    const refused = (await plan()).findings.map(({ what }) => what);
    for (const name of ["mg1", "node1"])
      expect(refused).toContain(
        `${name}: engine.daemon: the bridge network 172.18.0.0/16 overlaps ${operator}, the source of this SSH connection`,
      );
  });

  it("stays within reach", async () => {
    await describeCluster({ jump: true });
    expect.soft(await up()).toBe("done");
    await onNodes("for i in $(seq 50); do ip link show docker_gwbridge && break; sleep 0.2; done");
    expect(await greetings()).toEqual(["SSH-2.0", "SSH-2.0"]);
  });

  it("carries full packets over its overlays, and rotates logs", async () => {
    const tar = (await readFile(await busyboxTar(folder.path))).toString("base64");
    await describeCluster();
    for (const name of ["mg1", "node1"])
      expect((await run(["ssh", name, "--", "sh", "-c", `base64 -d | sudo docker import - ${image}`], tar)).code).toBe(
        0,
      );
    expect(await overOverlay("first")).toBe("1350 passes, download arrives, gateway 1400");
    const ingress = "nsenter --net=/run/docker/netns/ingress_sbox ip -o link show eth0 | grep -o 'mtu [0-9]*'";
    expect(await onNodes(ingress)).toEqual(["mtu 1350", "mtu 1350"]);
    const plain = `docker run --name plain ${image} /bin/busybox cat /sys/class/net/eth0/mtu`;
    expect(await on("beta", plain)).toBe("1400");
    expect(await on("beta", "docker inspect plain -f '{{.HostConfig.LogConfig.Config}}'")).toContain("max-size:20m");
  });

  it("has nothing to change for an operator at another address", async () => {
    await describeCluster();
    expect(await plan()).toMatchObject({ changes: [], findings: [] });
    expect(await up()).toBe("unchanged");
  });
});

describe("a swarm that was there before", () => {
  it("keeps an empty plan, and gets findings whose fixes work", async () => {
    await describeCluster();
    expect(endingOf(await run(["down", "narrow", "--yes", "--forget", "--json"]))).toBe("done");
    await onNodes(`systemctl stop docker.socket docker; rm -rf /etc/docker/daemon.json /var/lib/docker/network
ip link delete docker0; ip link delete docker_gwbridge; systemctl start docker`);
    await on("alpha", `docker swarm init --advertise-addr ${address("alpha")}`);
    await on(
      "beta",
      `docker swarm join --token ${await on("alpha", "docker swarm join-token -q worker")} ${address("alpha")}`,
    );
    const mg1 = `node: ${await on("alpha", "docker info -f '{{.Swarm.NodeID}}'")}, ${keysOf(called("alpha"))}`;
    const describeOld = async (daemon: string): Promise<void> => {
      await describeCluster({ more: `engine: { api: "off", daemon: { ${daemon} } }` });
      const file = path.join(folder.path, "cluster.yml");
      await writeFile(file, (await readFile(file, "utf8")).replace(keysOf(called("alpha")), mg1));
    };
    await describeOld("");
    expect(await up()).toBe("done");
    await on("beta", `ip route add 172.18.200.0/24 via ${address("gate")}`);
    expect(await overOverlay("before")).toMatch(/^1450 is lost/);
    const { changes, findings } = await plan();
    expect(changes).toEqual([]);
    expect(findings.map(({ name }) => name)).toEqual(["node1", "mtu", "docker"]);

    const [bridge = "", ...keys] = findings.map(({ fix }) => fix ?? "");
    await on("beta", bridge.replace(/^.* as root: /, ""));
    await on("beta", "ip route delete 172.18.200.0/24");
    await describeOld(keys.map((fix) => /^set (.*) in engine.daemon/.exec(fix)?.[1]).join(", "));
    expect(await up()).toBe("done");
    expect(await plan()).toMatchObject({ changes: [], findings: [] });
    expect((await greetings())[1]).toBe("SSH-2.0");
    expect(await overOverlay("after")).toMatch(/^1350 passes, download arrives/);
  });
});
