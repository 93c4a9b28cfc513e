import { readFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { startRegistry, type TestRegistry } from "../support/registry.ts";
import { openRig, type Rig } from "../support/rig.ts";

const server = "registry.example:5000";
const image = `${server}/shop:1`;
const daemon = `daemon: { insecure-registries: ["${server}"] }`;
const logins = `registries: [{ server: "${server}", username: shop, password: hunter3 }]`;

let rig: Rig;
let registry: TestRegistry;
let proxy: string;
const describeEngine = (...lines: readonly string[]): Promise<void> =>
  rig.describe(`engine: { ${lines.join(", ")} }\ngroups:\n  managers: { role: manager, machines: mg1 }\n`);
beforeAll(async () => {
  rig = await openRig("registries", "");
  await describeEngine(daemon);
  expect((await rig.up()).code).toBe(0);
  const gateway = (await (await rig.machine("mg1")).run("ip", "route", "show", "default")).split(" ")[2] ?? "";
  registry = await startRegistry(gateway, "shop:hunter3");
  proxy = `proxy: { http: "http://me:hunter2@${gateway}:${registry.port}" }`;
});
afterAll(async () => {
  await registry?.[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

/** The error of docker's client. */
const pullFails = async (): Promise<string> => {
  const machine = await rig.machine("mg1");
  return await machine.script(`if HOME=/root docker pull -q ${image} 2>&1; then echo pulled; fi`);
};

/** Brings the file about, and proves that neither the plan, the run nor the journal has a password. */
async function up(planned: RegExp): Promise<void> {
  const plan = await rig.belt("plan");
  expect(plan.stdout).toMatch(planned);
  const run = await rig.up();
  expect(run.code, run.stderr).toBe(0);
  const journal = await readFile(path.join(rig.state, "journal"), "utf8");
  expect(plan.stdout + plan.stderr + run.stdout + run.stderr + journal).not.toMatch(/hunter|c2hvcDpodW50ZXIz/);
  expect((await rig.belt("plan")).stdout).toContain("No changes");
}

it("an engine in a swarm pulls through the proxy of the file, and only root on its machine finds the password", async () => {
  const machine = await rig.machine("mg1");
  expect(await pullFails()).toMatch(/no such host|lookup registry\.example/);
  await describeEngine(daemon, proxy);
  await up(/restart-engine +mg1 .*its proxy changes/);
  expect(await pullFails()).toContain("no basic auth credentials");
  expect(registry.asked).toContainEqual(
    expect.stringMatching(/^GET http:\/\/registry\.example:5000\/.* proxy=me:hunter2$/),
  );
  expect(await machine.run("docker", "node", "ls", "--format", "{{.Status}}")).toBe("Ready\n");
  const unit = "systemctl show docker.service; docker info; cat /etc/systemd/system/docker.service.d/*";
  expect(await machine.script(unit)).not.toContain("hunter2");
  expect(await machine.run("stat", "-c", "%a %U", "/etc/docker/beltkit/proxy.env")).toBe("600 root\n");
});

it("root's client is logged in to the registries of the file, and the engine runs on", async () => {
  const machine = await rig.machine("mg1");
  const engine = await machine.run("pidof", "dockerd");
  await describeEngine(daemon, proxy, logins);
  await up(/bootstrap +mg1 .*its logins to registries change/);
  await machine.script(`HOME=/root docker pull -q ${image}`);
  expect(await machine.run("pidof", "dockerd")).toBe(engine);
  expect(await machine.run("stat", "-c", "%a %U", "/root/.docker/config.json")).toBe("600 root\n");
});

it("neither is left once the file has none", async () => {
  await describeEngine(daemon);
  await up(/restart-engine +mg1 .*its proxy changes/);
  const machine = await rig.machine("mg1");
  expect(await machine.script("tr '\\0' '\\n' </proc/$(pidof dockerd)/environ")).not.toMatch(/proxy/i);
  const files =
    "/etc/systemd/system/docker.service.d/90-beltkit.conf /etc/docker/beltkit/proxy.env /root/.docker/config.json";
  expect(await machine.script(`ls -d ${files} 2>/dev/null || true`)).toBe("");
});
