import { expect } from "vitest";
import { describeFaults, givenScene, type Scene } from "../support/faults.ts";
import { startBelt } from "../support/rig.ts";
import { hostnameOf } from "../support/unlike.ts";

const stopEngine = "systemctl stop docker.socket docker";
const startEngine = "systemctl reset-failed docker docker.socket || true; systemctl start docker.socket docker";
const volumes = "/var/lib/docker/containers";

/** Joins node1 anew by hand, with these flags. */
async function rejoin({ mg1, node1, address }: Scene, flags: string): Promise<void> {
  const token = (await mg1.run("docker", "swarm", "join-token", "-q", "worker")).trim();
  await node1.run("docker", "swarm", "leave");
  await mg1.run("docker", "node", "rm", "--force", hostnameOf("node1"));
  // A slow leave keeps the gossip port, which would be a second fault.
  await node1.script("! ss -Hltn | grep -q :7946 || systemctl restart docker");
  await node1.script(`docker swarm join ${flags} --token ${token} ${address.mg1}:2377`);
}

describeFaults(givenScene, [
  {
    title: "the manager drops all of a worker's packets",
    rung: "paths",
    cause: /^iptables on mg1 drops the packets/,
    put: ({ mg1, address }) => mg1.script(`iptables -A INPUT -s ${address.node1} -j DROP`),
    tidy: ({ mg1 }) => mg1.script("iptables -F INPUT"),
  },
  {
    title: "a worker drops what it sends to the managers' port",
    rung: "paths",
    cause: /^iptables on node1 drops the packets/,
    put: ({ node1 }) => node1.script("iptables -A OUTPUT -p tcp --dport 2377 -j DROP"),
    tidy: ({ node1 }) => node1.script("iptables -F OUTPUT"),
  },
  {
    title: "the manager's large packets are lost",
    rung: "paths",
    cause: /^packets of 1500 bytes do not reach node1 from mg1, while packets of 576 bytes do$/,
    put: ({ node1, address }) =>
      node1.script(
        `iptables -t raw -I PREROUTING -s ${address.mg1} -m length --length 1000:65535 -j DROP; systemctl restart --no-block docker`,
      ),
    mend: ({ node1 }) => node1.script("iptables -t raw -D PREROUTING 1"),
  },
  {
    title: "overlay traffic is dropped in another table than the usual one",
    rung: "paths",
    isHidden: true,
    cause: /^iptables on node1 drops the packets/,
    put: ({ node1 }) => node1.script("iptables -t mangle -A PREROUTING -p udp --dport 4789 -j DROP"),
    tidy: ({ node1 }) => node1.script("iptables -t mangle -F PREROUTING"),
  },
  {
    title: "the engine's masquerading was flushed",
    rung: "network",
    isHidden: true,
    cause: /^the engine's iptables rules are missing/,
    put: ({ node1 }) => node1.script("iptables -t nat -F POSTROUTING"),
  },
  {
    title: "the engine's rule that forwards for the gateway bridge was deleted",
    rung: "network",
    isHidden: true,
    cause: /^the engine's iptables rules are missing/,
    put: ({ node1 }) =>
      node1.script(
        "iptables -P FORWARD DROP; iptables -S | grep -e '-i docker_gwbridge.*ACCEPT' | sed 's/^-A/-D/' | xargs -L1 iptables",
      ),
  },
  {
    title: "the owner's own rule drops what containers send",
    rung: "network",
    isHidden: true,
    cause: /^the iptables rule "-A DOCKER-USER -i docker_gwbridge -j DROP" drops the containers' packets$/,
    put: ({ node1 }) => node1.script("iptables -I DOCKER-USER -i docker_gwbridge -j DROP"),
    mend: ({ node1 }) => node1.script("iptables -D DOCKER-USER 1"),
  },
  {
    title: "the runtime starts nothing",
    rung: "container",
    isHidden: true,
    put: ({ node1 }) => node1.script('mount --bind /bin/false "$(command -v runc)"'),
    mend: ({ node1 }) => node1.script('umount "$(command -v runc)"'),
  },
  {
    title: "the disk for containers is full",
    rung: "container",
    isHidden: true,
    cause: /^\/var\/lib\/docker\/containers is full$/,
    put: ({ node1 }) =>
      node1.script(`mount -t tmpfs -o size=1m small ${volumes}; head -c 1m /dev/zero >${volumes}/fill`),
    mend: ({ node1 }) => node1.script(`umount ${volumes}`),
  },
  {
    title: "a worker has left",
    rung: "membership",
    cause: /^its engine is in no swarm$/,
    put: ({ node1 }) => node1.run("docker", "swarm", "leave"),
  },
  {
    title: "a running worker was removed from the swarm",
    rung: "membership",
    cause: /^the node was removed from the swarm/,
    put: ({ mg1 }) => mg1.run("docker", "node", "rm", "--force", hostnameOf("node1")),
  },
  {
    title: "a join meets a closed port",
    rung: "paths",
    cause: /^iptables on mg1 drops the packets/,
    put: async ({ mg1, node1, folder }) => {
      await node1.run("docker", "swarm", "leave");
      await mg1.script(
        `docker node rm --force ${hostnameOf("node1")}; iptables -A INPUT ! -i lo -p tcp --dport 2377 -j REJECT`,
      );
      expect((await startBelt(folder, ["up", "--yes"]).ended).stderr).toContain("iptables on mg1 drops the packets");
    },
    after: "belt up",
    tidy: ({ mg1 }) => mg1.script("iptables -F INPUT"),
  },
  {
    title: "a manager's join fails, because the others do not reach it",
    rung: "membership",
    cause: /^its engine is in no swarm$/,
    put: async ({ mg1, node1, folder }) => {
      await node1.run("docker", "swarm", "leave");
      await mg1.script(`docker node rm --force ${hostnameOf("node1")}`);
      await node1.script("iptables -I INPUT -p tcp --dport 2377 -j DROP");
      const { stdout, stderr } = await startBelt(folder, ["swarm", "join", "mg1", "node1", "--manager", "--yes"]).ended;
      expect(stderr).toContain("2377");
      expect(stdout + stderr).not.toContain("managers: 2");
      expect(await mg1.run("docker", "node", "ls", "--format", "{{.Hostname}}")).toBe(`${hostnameOf("mg1")}\n`);
    },
    tidy: ({ node1 }) => node1.script("iptables -F INPUT"),
  },
  {
    title: "a worker was joined with the manager's address as its own",
    rung: "membership",
    isHidden: true,
    cause: /^it listens on [\d.]+, which is the address of mg1$/,
    put: (scene) => rejoin(scene, `--listen-addr ${scene.address.mg1}:2377`),
  },
  {
    title: "a worker was joined with its address on another network",
    rung: "network",
    isHidden: true,
    cause: /^node1 advertises 198.51.100.3 to the swarm, which is not its address in the cluster file$/,
    put: async (scene) => {
      // Otherwise the neighbours learn the new interface for the first address, and lose the host with it.
      for (const [index, one] of [scene.mg1, scene.node1].entries())
        await one.script(
          `ip link add eth1 link eth0 type macvlan mode bridge; cd /proc/sys/net/ipv4/conf/eth1; echo 2 | tee arp_ignore arp_announce
ip link set eth1 up; ip address add 198.51.100.${index + 2}/24 dev eth1`,
        );
      await rejoin(scene, "--advertise-addr 198.51.100.3");
    },
    tidy: ({ mg1, node1 }) => Promise.all([mg1, node1].map((one) => one.script("ip link del eth1"))),
  },
  {
    title: "a node sends from a second address",
    rung: "network",
    isHidden: true,
    cause: /^node1 sends from [\d.]+\.77, but the swarm knows it at /,
    put: ({ node1, address }) => {
      const second = address.node1.replace(/\d+$/, "77");
      return node1.script(`ip address add ${second}/32 dev eth0; ip route add ${address.mg1} dev eth0 src ${second}`);
    },
  },
  {
    title: "the only manager's address comes after its engine",
    rung: "membership",
    cause: /^the engine started before the machine had its IP address$/,
    put: ({ mg1 }) =>
      mg1.script(`${stopEngine}; cd /proc/sys/net/ipv4; before=$(cat ip_nonlocal_bind); echo 0 >ip_nonlocal_bind
own=$(ip -o -4 address show eth0 | awk '{ print $4; exit }') routes=$(ip route show default)
ip address del $own dev eth0; ${startEngine}; ip address add $own dev eth0; ip route replace $routes
echo $before >ip_nonlocal_bind`),
  },
  {
    title: "another program has the managers' port",
    rung: "membership",
    cause: /^perl \(pid \d+, unit squatter.service\) holds 2377\/tcp, which a manager needs$/,
    put: async ({ mg1 }) => {
      await mg1.script(stopEngine);
      const listener =
        "use IO::Socket::INET; $s = IO::Socket::INET->new(Listen => 1, LocalPort => 2377, ReuseAddr => 1) or die; sleep";
      await mg1.serve("squatter", "perl", "-e", listener);
      await mg1.script(`until ss -ltn | grep -q :2377; do sleep 0.1; done; ${startEngine}`);
    },
    mend: ({ mg1 }) => mg1.script("systemctl stop squatter"),
  },
  {
    title: "a node is down while the root certificate is rotated",
    rung: "quorum",
    beside: ["engine"],
    cause: /^the rotation is waiting for node1/,
    put: async ({ mg1, node1 }) => {
      await node1.script(`${stopEngine}; systemctl mask docker.service`);
      await mg1.run("docker", "swarm", "ca", "--rotate", "--detach");
    },
    mend: ({ node1 }) => node1.script("systemctl unmask docker.service"),
  },
  {
    title: "the engine may not write iptables rules",
    rung: "network",
    isHidden: true,
    cause: /has "iptables": false$/,
    put: ({ node1 }) =>
      node1.script(
        `${stopEngine}; sed -i '1s/{/{"iptables": false,/' /etc/docker/daemon.json; iptables -t nat -F; ${startEngine}`,
      ),
  },
  {
    title: "a node advertises an address that the manager discards",
    rung: "paths",
    isHidden: true,
    cause: /^the route "blackhole 203.0.113.0\/24" on mg1 discards the packets$/,
    put: async (scene) => {
      const { mg1, node1, address } = scene;
      await mg1.script(`ip route add 203.0.0.0/16 via ${address.node1}; ip route add blackhole 203.0.113.0/24`);
      await node1.script("ip address add 203.0.113.3/32 dev eth0");
      await rejoin(scene, `--advertise-addr 203.0.113.3 --data-path-addr ${address.node1}`);
    },
  },
]);
