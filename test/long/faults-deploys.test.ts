import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { must, on, patiently } from "../support/database.ts";
import { startRegistry } from "../support/registry.ts";
import { managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { image, importImage } from "../support/sleep-image.ts";

let rig: Rig;
let stack = 0;
const run = (script: string) => on(rig, "mg1", script);
const subnet = (cidr: string, rest = {}) => ({
  networks: { default: { ipam: { config: [{ subnet: cidr }] }, ...rest } },
});

async function deploy(code: number, settings: object, top = {}, flags = "--timeout 3m"): Promise<string> {
  const web = { image, command: "/bin/sleep 1d", stop_signal: "SIGKILL", ...settings };
  await writeFile(path.resolve(rig.state, "../../s.yml"), JSON.stringify({ services: { web }, ...top }));
  return await must(rig, `stack deploy -c s.yml ${flags} s${stack}`, code);
}

/** A task that keeps failing runs now and then. */
async function expectAlike(cause: string, commands = ["status", "ps"]): Promise<void> {
  const said = (command: string) => rig.belt(command).then(({ stdout, stderr }) => stdout + stderr);
  for (const command of commands)
    await expect.poll(() => said(command), { ...patiently, timeout: 45_000 }).toContain(cause);
}

beforeAll(async () => {
  rig = await openRig("deploys", "groups:\n  managers: { role: manager, machines: mg1 }\n");
  await must(rig, "up --yes");
  await run(importImage);
});
afterEach(async () => {
  stack++;
  await run("docker service ls -q | xargs -r docker service rm");
});
afterAll(() => rig[Symbol.asyncDispose]());

it("names a full network before and during a deploy, which ends early; a larger network mends it", async () => {
  const web = { deploy: { replicas: 5 } };
  expect(await deploy(1, web, subnet("10.77.0.0/29"))).toMatch(
    /needs about 7 addresses.*has failed.*_default has no address left.*another name/s,
  );
  await expectAlike("_default has no address left", ["status", "ps", "doctor"]);
  await deploy(0, web, subnet("10.77.1.0/24", { name: "larger" }));
});

it("counts a plain container when a start-first update finds no address; fewer tasks mend it", async () => {
  const top = subnet("10.78.0.0/29", { name: "shared", attachable: true });
  const web = (user: string, replicas = 2) => ({ user, deploy: { replicas, update_config: { order: "start-first" } } });
  await deploy(0, web("1"), top);
  await run(`docker run -d --network shared ${image} /bin/sleep 1d`);
  expect(await deploy(1, web("2"), top)).toMatch(/has failed.*shared has no address left/s);
  expect(await must(rig, "status --check")).toContain("shared has no address left");
  // Docker may hand out an address that the node has not freed yet.
  await deploy(0, web("2", 1), top).catch(({ message }) => {
    expect(message).toContain("nearly full network; try again");
    return deploy(0, web("2", 1), top);
  });
});

it("names both architectures of a node's own image", async () => {
  // Byte 18 of a program names its processor.
  await run(`mkdir -p /tmp/arm/bin; cd /tmp/arm; cp /bin/sleep bin; printf '\\267' | dd of=bin/sleep bs=1 seek=18 conv=notrunc 2>&1
tar -c . | docker import --platform linux/arm64 - localhost:1/arm`);
  const cause = "its image is for linux/arm64, but its node is linux/amd64";
  expect(await deploy(1, { image: "localhost:1/arm" })).toMatch(
    new RegExp(`only with emulation.*has failed.*${cause}.*--platform linux/amd64`, "s"),
  );
  await expectAlike(cause);
  await deploy(0, {});
});

it("refuses a registry's image of another architecture, and names it if it is deployed anyway", async () => {
  const gateway = (await run("ip route show default")).split(" ")[2];
  await using registry = await startRegistry(gateway, undefined, "arm64");
  const server = `${gateway}:${registry.port}`;
  await run(`sed -i '0,/{/s//{"insecure-registries":["${server}"],/' /etc/docker/daemon.json; systemctl reload docker`);
  const web = { image: `${server}/arm:1` };
  expect(await deploy(1, web)).toMatch(/linux\/amd64 on mg1, but .* is for linux\/arm64.*Nothing was changed/s);
  expect(await deploy(1, web, {}, "--grace 1s")).toContain("but its nodes are linux/amd64");
  await expectAlike("its image is for linux/arm64, but its nodes are linux/amd64");
});

it("refuses a reservation that no node has, and warns of Traefik's labels until they are moved", async () => {
  const large = { deploy: { resources: { reservations: { memory: "900G" } } } };
  const labels = { "traefik.enable": "true" };
  expect(await deploy(1, large)).toMatch(/no room for a task on mg1.*Nothing was changed/s);
  expect(await deploy(1, large, {}, "--grace 1s")).toMatch(/has failed.*Lower its reservations/s);
  await expectAlike("no node fits: no room for its reservation of 900");
  const warned = await deploy(0, { labels, restart: "always" }, {}, "--resolve-image never");
  expect(warned).toMatch(/with 2 warnings.*deploy\.labels/s);
  expect(await deploy(0, { deploy: { labels } })).not.toContain("Traefik");
});

it("points to the node whose containerd is frozen, and not to a port", async () => {
  await rig.describe(managersAndWorkers(1));
  await must(rig, "up --yes");
  await on(rig, "node1", importImage);
  const web = (user: string) => ({
    user,
    ports: [{ target: 80, published: 8080, mode: "host" }],
    deploy: { placement: { constraints: ["node.role==worker"] } },
  });
  await deploy(0, web("1"));
  await on(rig, "node1", "systemctl kill --kill-whom=main --signal=STOP containerd");
  try {
    await run(
      `docker service create -d --no-resolve-image --name fresh --constraint node.role==worker --health-cmd true ${image} /bin/sleep 1d`,
    );
    const said = await deploy(1, web("2"), {}, "--timeout 40s");
    expect(said).toMatch(/node1 (has not stopped|is ready, but).*To check node1: belt doctor/s);
    expect(said).not.toContain("already in use");
    await expectAlike("node1 is ready, but has not started its container");
  } finally {
    await on(rig, "node1", "systemctl kill --kill-whom=main --signal=CONT containerd");
  }
  await deploy(0, web("2"));
});

it("advises a restart of the engine that could not store a task, which then starts", async () => {
  await rig.describe(managersAndWorkers(1));
  await must(rig, "up --yes");
  await on(rig, "node1", importImage);
  const limitFiles = (bytes: string) =>
    on(rig, "node1", `prlimit --pid "$(systemctl show -P MainPID docker)" --fsize=${bytes}:`);
  const web = { deploy: { placement: { constraints: ["node.role==worker"] } } };
  await limitFiles("0"); // its writes fail, as on a full disk
  try {
    await deploy(1, web, {}, "--timeout 30s");
  } finally {
    await limitFiles("unlimited");
  }
  const status = () => rig.belt("status").then(({ stdout, stderr }) => stdout + stderr);
  const fix = "restart --engine node1";
  await expect.poll(status, { ...patiently, timeout: 90_000 }).toContain(`restart its engine: belt ${fix}`);
  await must(rig, `${fix} --yes`);
  await deploy(0, web);
});
