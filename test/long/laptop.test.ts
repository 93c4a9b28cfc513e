import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { baseImage, boxImage } from "../support/laptop.ts";
import { openLaptop } from "../support/laptop-rig.ts";
import { blocksOf } from "../support/page-blocks.ts";
import { comparable, patternOf } from "../support/shown-lines.ts";

const patiently = { timeout: 150_000, interval: 1000 };

let laptop: Awaited<ReturnType<typeof openLaptop>>;
let before: string;
const run = (script: string) => laptop.run(`mkdir -p shop/.belt; cd shop; ${script}`);
const places = async () =>
  JSON.parse(await run("belt ls --json")).machines.map(({ name, id, privateAddress, port }) => ({
    ...{ name, id, privateAddress, port },
  }));

const fileWith = (
  ports: string,
  name = "shop",
  groups = 'workers: { role: worker, machines: "node[1:2]" }',
) => `version: 1
name: ${name}
provider: docker
docker: { baseImage: "${baseImage}" }
firewall: { publish: [{ ports: [${ports}], from: any }] }
watch: { restartAfter: 10s }
groups:
  managers: { role: manager, machines: mg1 }
  ${groups}
`;

beforeAll(async () => {
  laptop = await openLaptop("bare");
  await laptop.makeBox();
  await laptop.run(`docker volume create mine; docker network create mine; docker create --name mine ${boxImage} sh`);
  before = await laptop.things();
});
afterAll(() => laptop?.[Symbol.asyncDispose]());

it("the commands of the provider's page work on a minimal Debian", async () => {
  const [{ commands, shown }] = blocksOf(
    await readFile(new URL("../../docs/providers/docker.md", import.meta.url), "utf8"),
  );
  const script = commands.join("\n").replace(/^belt up .*/, `$& --set docker.baseImage=${baseImage}`);
  const printed = (await laptop.run(`mkdir -p page/.belt; cd page\n${script}`)).split("\n").map(comparable).join("\n");
  for (const line of shown.filter((one) => !["", "…"].includes(one))) expect(printed).toMatch(patternOf(line));
  expect(await laptop.things()).toBe(before);
});

it("a stack from the same engine talks over an overlay network, and answers on loopback", async () => {
  await run("true");
  await laptop.write("shop/cluster.yml", fileWith("8080"));
  await run("belt up --yes");
  const on = (name) => ({ endpoint_mode: "dnsrr", placement: { constraints: [`node.hostname==${name}`] } });
  const serve = (what) => ({ image: boxImage, command: `/bin/busybox nc -ll -p 80 -e /bin/busybox ${what}` });
  const services = {
    db: { ...serve("cat /rows/row"), volumes: ["rows:/rows"], deploy: on("node1") },
    web: { ...serve("nc -w 3 db 80"), ports: [{ target: 80, published: 8080, mode: "host" }], deploy: on("node2") },
  };
  await laptop.write("shop/shop.yml", JSON.stringify({ services, volumes: { rows: {} } }));
  await run("belt stack deploy -c shop.yml shop --push");
  await run("belt ssh node1 -- 'echo kept >/var/lib/docker/volumes/shop_rows/_data/row'");
  await expect.poll(() => laptop.ask(8080), patiently).toBe("kept");
});

it("a port is published later without touching a machine, for UDP too", async () => {
  const machines = await places();
  await laptop.write("shop/cluster.yml", fileWith('8080, "5353/udp"'));
  expect(await run("belt up --yes")).toContain("Published port 5353/udp answers at 127.0.0.1:5353.");
  await run(
    `for name in mg1 node1 node2; do belt ssh $name -- "systemd-run socat UDP4-RECVFROM:5353,fork EXEC:cat"; done`,
  );
  const echo = "exec 3<>/dev/udp/127.0.0.1/5353; echo ping >&3; timeout 3 head -n 1 <&3";
  await expect.poll(async () => (await laptop.sh(`bash -c '${echo}'`)).output, patiently).toBe("ping\n");
  expect(await places()).toEqual(machines);
});

it.for([
  ["a restart of the laptop's engine", () => laptop.machine.run("systemctl", "restart", "docker")],
  ["a restart of a machine", () => run("belt restart node2 --yes --together")],
  [
    "a stop, a pruned network, and a start in another order",
    () =>
      run(
        "belt stop mg1 node1 node2 --yes; docker stop $(docker ps -q); docker network prune -f --filter label=beltkit.cluster; belt start node2 node1; belt start mg1; belt up --yes",
      ),
  ],
] as const)("machines keep their addresses, keys and data through %s", async ([, happen]) => {
  const [machines, env] = [await places(), await run("belt env mg1")];
  await happen();
  await run("belt status --wait ready=3 --timeout 150s");
  expect([await places(), await run("belt env mg1")]).toEqual([machines, env]);
  await expect.poll(() => laptop.ask(8080), patiently).toBe("kept");
});

it("a size limits memory and processors", async () => {
  await run("belt resize node2 1cpu-512mb --yes");
  const limits = "docker inspect -f '{{.HostConfig.Memory}} {{.HostConfig.CpuQuota}}' $(docker ps -qf name=node2)";
  expect(await run(limits)).toBe(`${512 * 2 ** 20} 100000\n`);
  const greedy = await laptop.sh("cd shop; belt ssh node2 -- 'head -c 700M /dev/zero | tail >/dev/null; exit $?'");
  expect(greedy.code).toBe(137);
});

it("a second cluster gets other addresses and another port", async () => {
  await laptop.run("mkdir -p other/.belt");
  await laptop.write("other/cluster.yml", fileWith("8080", "other", ""));
  expect(await laptop.run("cd other; belt up --yes")).toMatch(/8080\/tcp answers at 127\.0\.0\.1:\d{5}\./);
  expect(await laptop.ask(8080)).toBe("kept");
  await laptop.run("cd other; belt down other --yes");
  expect(await run("belt status")).toContain("3 of 3 nodes ready");
});

it("the swarm scales and is backed up, and the watcher recreates a container that was removed", async () => {
  await run("belt scale workers=3 --yes");
  await run(
    "export BELT_PASSPHRASE='correct horse battery staple'; belt backup --yes --to shop.age; belt backup verify shop.age",
  );
  const watching = `belt watch >watch.log 2>&1 & docker rm -f $(docker ps -qf name=node3)
timeout 200 sh -c 'until grep -q "node3 was recreated" watch.log; do sleep 1; done' || true; kill $!; cat watch.log`;
  expect(await run(watching)).toContain("node3 was recreated, and a test container ran on it");
});

it("machines reach the laptop by name, and say when a proxy at localhost is not theirs", async () => {
  await laptop.machine.serve("hello", "/opt/belt/busybox", "nc", "-ll", "-p", "3128", "-e", "echo", "laptop");
  const ask = `belt ssh node1 -- "bash -c 'cat </dev/tcp/host.docker.internal/3128'"`;
  expect(await run(ask)).toBe("laptop\n");
  const behind = (host: string) => run(`belt up --yes --set engine.proxy.http=http://${host}:3128`);
  expect(await behind("localhost")).toMatch(
    /cannot connect to the proxy set in engine\.proxy.*; localhost means the machine itself/,
  );
  expect(await behind("host.docker.internal")).not.toContain("cannot connect");
});

it("down names a container of the user on its network, and leaves only what is the user's own", async () => {
  await run(
    `docker run -d --name side --network $(docker network ls -qf name=belt-shop) ${boxImage} /bin/busybox sleep 1d`,
  );
  const { code, output } = await laptop.sh("cd shop; belt down shop --yes");
  expect([code, output]).toEqual([5, expect.stringContaining("is still used by side")]);
  await run(`${/docker network disconnect .*/.exec(output)[0]}; belt down shop --yes; docker rm -f side`);
  expect(await laptop.things()).toBe(before);
});
