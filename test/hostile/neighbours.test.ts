import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { knockInFragments } from "../support/fragments.ts";
import type { Outside } from "../support/outside.ts";
import { endingOf, type Listed, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { knock as knockFrom, openHostNeighbor, openStranger, type Stranger } from "../support/stranger.ts";
import { temporaryFolder } from "../support/temporary.ts";

const execute = promisify(execFile);
const program = [process.execPath, path.join(import.meta.dirname, "../support/walled-belt.ts")] as const;
const groups = `groups:\n  managers: { role: manager, machines: mg1 }\n  workers: { role: worker, machines: node1 }\n`;

/** The networks that containers of the attacked host are on, each with what `docker run` is told. Nothing is published. */
const networks = {
  "on a bridge with a name of its own": "--network named",
  "behind a bridge that stands in for docker0": "",
  "with an address of IPv6": "--network six",
  "on a macvlan network": "--network beside",
} as const;
type Place = keyof typeof networks;
const places = Object.keys(networks).filter((name): name is Place => name in networks);

let rig: Rig;
let stranger: Stranger;
let worker: Outside;
/** The worker's own address, and the host's on the same link. */
let address: string;
let ours: string;
const containers = new Map<Place, { readonly name: string; readonly address: string }>();

const knock = async (place: Place): Promise<string> => stranger.knock(containers.get(place)?.address ?? "", 80);
/** Whether a container answers a first packet that comes in fragments. */
const knockInPieces = async (place: Place): Promise<string> => {
  const own = /inet ([\d.]+)/.exec(await stranger.run("ip", "-4", "address", "show", "dev", "eth0"))?.[1] ?? "";
  return (
    await stranger.run("python3", "-c", knockInFragments, own, containers.get(place)?.address ?? "", "80")
  ).trim();
};
const status = async () => JSON.parse((await rig.belt("status", "--json")).stdout).firewalls;
const hasTables = async (): Promise<boolean> => {
  const tables = await worker.script("nft list tables");
  return tables.includes("inet beltkit") && tables.includes("netdev beltkit");
};

/** Docker as a host's owner may have set it up: with a bridge of the owner's own, and networks of every kind. */
const setUp = (link: string): string => `
  ip link add own0 type bridge && ip address add 172.31.0.1/24 dev own0 && ip link set own0 up
  sed -i '1s/{/{ "bridge": "own0",/' /etc/docker/daemon.json
  systemctl restart docker
  sysctl -q -w net.ipv6.conf.all.disable_ipv6=0 net.ipv6.conf.all.forwarding=1
  ip address add fd00:be17::2/64 dev eth0 nodad
  docker network create -o com.docker.network.bridge.name=web0 --subnet 172.30.0.0/24 named
  docker network create --ipv6 --subnet 172.30.1.0/24 --subnet fd00:be18::/64 six
  docker network create -d macvlan -o parent=eth0 --subnet ${link}.0/24 --gateway ${link}.1 --ip-range ${link}.240/29 beside`;

beforeAll(async () => {
  rig = await openRig("neighbours-open", groups, program);
  expect(endingOf(await rig.up())).toBe("done");
  const machines: readonly Listed[] = await rig.list();
  address = machines.find(({ name }) => name === "node1")?.privateAddress ?? "";
  const link = address.replace(/\.\d+$/, "");
  ours = `${link}.1`;
  worker = await rig.machine("node1");
  stranger = await openStranger(await rig.folder());
  await worker.script(setUp(link));
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node1", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  for (const [index, place] of places.entries()) {
    const name = `box${index}`;
    await worker.script(
      `docker run -d --name ${name} ${networks[place]} localhost:1/box:1 /bin/busybox httpd -f -p 80`,
    );
    const key = place === "with an address of IPv6" ? "GlobalIPv6Address" : "IPAddress";
    const format = `{{range .NetworkSettings.Networks}}{{.${key}}}{{end}}`;
    containers.set(place, { name, address: (await worker.run("docker", "inspect", "-f", format, name)).trim() });
  }
  await stranger.run("ip", "address", "add", "fd00:be17::3/64", "dev", "eth0", "nodad");
  await stranger.run("ip", "-6", "route", "add", "fd00:be18::/64", "via", "fd00:be17::2");
  await stranger.route("172.30.0.0/15", address);
});
afterAll(async () => {
  await stranger?.[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

it("a neighbor of the host of local machines reaches only what the host itself translates", async () => {
  await using neighbor = await openHostNeighbor(`${address}/32`);
  expect(await neighbor.knock(address, 22)).toBe("silent");
  const translation = [
    "PREROUTING",
    "-d",
    "198.18.77.1",
    "-p",
    "tcp",
    "--dport",
    "2222",
    "-j",
    "DNAT",
    "--to",
    `${address}:22`,
  ];
  await execute("iptables", ["-t", "nat", "-A", ...translation]);
  try {
    await expect.poll(() => neighbor.knock("198.18.77.1", 2222)).toBe("open");
  } finally {
    await execute("iptables", ["-t", "nat", "-D", ...translation]);
  }
});

describe("a neighbor on the link of a host", () => {
  it.each(places)("reaches a container %s where the file has no firewall", async (place) => {
    await expect.poll(() => knock(place)).toBe("open");
  });

  it("reaches one on a macvlan network with a first packet in fragments, too", async () => {
    await expect.poll(() => knockInPieces("on a macvlan network")).toBe("answered");
  });

  describe("where the file has a firewall", () => {
    beforeAll(async () => {
      await rig.describe(`${groups}firewall:\n  operators: [${ours}/32]\n  publish: [{ ports: [8080], from: any }]\n`);
      expect(endingOf(await rig.up())).toBe("done");
      expect(endingOf(await rig.up())).toBe("unchanged");
    });

    it.each(places)("does not reach a container %s, which still gets out", async (place) => {
      expect(await knock(place)).toBe("silent");
      const server = spawn(process.execPath, ["-e", greeter, ours], { stdio: ["ignore", "pipe", "inherit"] });
      try {
        const [port] = await once(server.stdout, "data");
        const name = containers.get(place)?.name ?? "";
        const line = `docker exec ${name} /bin/busybox nc -w 3 ${ours} ${String(port).trim()} </dev/null`;
        await expect.poll(() => worker.script(line)).toBe("hello");
      } finally {
        server.kill();
      }
    });

    it("does not reach a container on a macvlan network with a first packet in fragments", async () => {
      expect(await knockInPieces("on a macvlan network")).toBe("silent");
    });

    it("sends no datagrams to a container that has an address on the link", async () => {
      const { name = "", address: to = "" } = containers.get("on a macvlan network") ?? {};
      const inside = `nsenter --net --target "$(docker inspect -f '{{.State.Pid}}' ${name})" nft`;
      await worker.script(`${inside} 'table inet probe { counter asked { }; counter answered { }; chain in {
        type filter hook input priority 0; udp dport 53 counter name asked; udp dport 40053 counter name answered; }; }'`);
      const seen = (counter: string) => worker.script(`${inside} list counter inet probe ${counter}`);
      await stranger.send(to, 53);
      await stranger.send(to, 40_053); // where answers to the container's own questions arrive
      await expect.poll(() => seen("answered")).toContain("packets 1 ");
      expect(await seen("asked")).toContain("packets 0 ");
    });

    it("uses the host as a way to nowhere else", async () => {
      await stranger.route("198.51.100.0/24", address);
      await worker.script(`nft 'table inet probe { counter sent { }; chain out {
        type filter hook postrouting priority 0; ip daddr 198.51.100.0/24 counter name sent; }; }'`);
      expect(await stranger.knock("198.51.100.7", 80)).toBe("silent");
      expect(await worker.script("nft list counter inet probe sent; nft delete table inet probe")).toContain(
        "packets 0 ",
      );
    });

    it.each([
      ["somebody empties nftables", "nft flush ruleset"],
      ["nftables is started", "systemctl start nftables"],
      ["nftables is reloaded", "systemctl reload nftables"],
      ["nftables is restarted", "systemctl restart nftables"],
      ["nftables is stopped", "systemctl stop nftables"],
      [
        "what keeps it is killed, and then nftables emptied",
        "systemctl kill -s KILL beltkit-firewall; nft flush ruleset",
      ],
    ])("finds the host closed again, without any command of belt, when %s", async (_, line) => {
      await worker.script(line);
      await until(hasTables, () => "the firewall does not come back");
      expect(await knock("on a bridge with a name of its own")).toBe("silent");
      expect(await knock("on a macvlan network")).toBe("silent");
    });

    it("is let in by a bridge that the host's owner puts under its address, until the next up", async () => {
      const manager = await rig.machine("mg1");
      const at = (await rig.list()).find(({ name }) => name === "mg1")?.privateAddress ?? "";
      await manager.script(`ip link add lan0 address "$(cat /sys/class/net/eth0/address)" type bridge
        ip link set lan0 up; ip link set eth0 master lan0; ip address flush dev eth0
        ip address add ${at}/24 dev lan0; ip route add default via ${ours}`);
      await expect.poll(() => stranger.knock(at, 2377)).toBe("open");
      expect(await status()).toEqual([{ name: "mg1", fault: "changed" }]);
      expect(endingOf(await rig.up())).toBe("done");
      expect(await stranger.knock(at, 2377)).toBe("silent");
      await expect.poll(() => knockFrom((line) => worker.run("bash", "-c", line), at, 2377)).toBe("open");
      expect(await status()).toEqual([]);
    });

    it("is told of where the firewall is gone for good, and shut out by the next up", async () => {
      expect(await status()).toEqual([]);
      await worker.script("systemctl stop beltkit-firewall; nft flush ruleset");
      await expect.poll(() => knock("on a macvlan network")).toBe("open");
      expect(await status()).toEqual([{ name: "node1", fault: "missing" }]);
      expect((await rig.belt("status")).stderr).toContain("node1: the firewall is missing; belt up restores it");
      expect(endingOf(await rig.up())).toBe("done");
      expect(await knock("on a macvlan network")).toBe("silent");
      expect(await status()).toEqual([]);
    });
  });
});

/** A server on an address of this host's, which says its port and greets whoever comes. */
const greeter = `
const server = require("node:net").createServer((socket) => socket.end("hello"));
server.listen(0, process.argv[1], () => console.log(server.address().port));`;
