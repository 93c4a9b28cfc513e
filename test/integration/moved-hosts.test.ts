import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Machine } from "../../src/providers/provider.ts";
import { busyboxTar } from "../support/busybox-image.ts";
import { type GivenHosts, openGivenHosts } from "../support/given-hosts.ts";
import { type Ended, endingOf, startBelt } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { hostnameOf } from "../support/unlike.ts";

let hosts: GivenHosts;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
const { PATH: before } = process.env;

beforeAll(async () => {
  hosts = await openGivenHosts(["alpha", "beta", "gamma", "delta"], "debian-13-docker");
  process.env["PATH"] = hosts.own.env["PATH"];
  folder = await temporaryFolder();
});
afterAll(async () => {
  process.env["PATH"] = before;
  await folder[Symbol.asyncDispose]();
  await hosts[Symbol.asyncDispose]();
});

const belt = (...words: readonly string[]): Promise<Ended> => startBelt(folder.path, words).ended;
const called = (name: string): Machine => {
  const machine = hosts.machines.find((one) => one.name === name);
  if (!machine) throw new Error(`no host ${name}`);
  return machine;
};

/** Gives a host another address, as a DHCP server does, and the file with it. Resolves with the machine at its new address. */
async function move(name: string): Promise<Machine> {
  const machine = called(name);
  const old = machine.publicAddress ?? "";
  const next = old.replace(/\d+$/, (last) => String(Number(last) + 20));
  const script = `set -- $(ip -4 route show default) # default via GATEWAY dev LINK
    ip address add ${next}/26 dev $5; ip address del ${old}/26 dev $5
    ip address replace ${next}/26 dev $5; ip route replace default via $3`;
  await hosts.run(machine, "systemd-run", "--quiet", "sh", "-c", `'${script}'`);
  const moved = { ...machine, publicAddress: next };
  await until(
    async () => (await hosts.run(moved, "ip", "address")).includes(next),
    () => `${name} is not at ${next}`,
  );
  const file = path.join(folder.path, "cluster.yml");
  await writeFile(file, (await readFile(file, "utf8")).replace(`${old} `, `${next} `));
  return moved;
}

it("hosts with other addresses come back as the nodes that they were, with their tasks", async () => {
  const [alpha, delta] = [called("alpha"), called("delta")];
  const entry = (name: string, host: string) =>
    `${name}: { port: ${called(host).port}, address: ${called(host).publicAddress} }`;
  const managers = [entry("mg1", "alpha"), entry("mg2", "beta"), entry("mg3", "gamma")].join(", ");
  await writeFile(
    path.join(folder.path, "cluster.yml"),
    `version: 1\nname: moving\nprovider: ssh\nssh: { user: ${alpha.user} }\ngroups:\n  managers: { role: manager, hosts: { ${managers} } }\n  workers: { role: worker, hosts: { ${entry("node1", "delta")} } }\n`,
  );
  const made = await belt("up", "--yes", "--json");
  expect(endingOf(made), made.stderr).toBe("done");
  expect(
    (await belt("--host", "node1", "docker", "import", await busyboxTar(folder.path), "localhost:1/box:1")).code,
  ).toBe(0);
  await hosts.run(
    alpha,
    `docker network create -d overlay inner && docker service create --detach --no-resolve-image --name web --network inner --constraint node.hostname==${hostnameOf("delta")} localhost:1/box:1 /bin/busybox httpd -f`,
  );
  /** Any of the managers may lead. */
  const nodes = async () =>
    (
      await hosts.run(alpha, "docker node ls --format '{{.ID}} {{.Hostname}} {{.Status}} {{.ManagerStatus}}'")
    ).replaceAll("Leader", "Reachable");
  const running = () => hosts.run(alpha, "docker service ls --format '{{.Replicas}}'");
  const untilItRuns = () =>
    until(
      async () => (await running()) === "1/1\n",
      () => "the service does not run",
    );
  await untilItRuns();
  const earlier = await nodes();
  const moved = [await move("gamma"), await move("delta")];
  // With the former address, the worker is ready after this, and starts no task of an overlay network.
  for (const machine of moved) await hosts.run(machine, "systemctl restart docker");
  const planned = await belt("plan");
  expect(planned.stdout).toContain(
    `the swarm knows it at ${delta.publicAddress}, but it is at ${moved[1]?.publicAddress} now`,
  );
  const again = await belt("up", "--yes", "--json");
  expect(endingOf(again), again.stderr).toBe("done");
  await untilItRuns();
  expect(await nodes()).toBe(earlier);
  for (const machine of moved)
    expect(await hosts.run(machine, "docker info --format '{{.Swarm.NodeAddr}}'")).toBe(`${machine.publicAddress}\n`);
  expect((await belt("plan", "--detailed-exit-code")).code).toBe(0);
  const ended = await belt("down", "moving", "--yes", "--json");
  expect(endingOf(ended), ended.stderr).toBe("done");
});
