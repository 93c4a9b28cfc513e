import { chmod, mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { appImages } from "../support/app-images.ts";
import type { Outside } from "../support/outside.ts";
import { startRegistry } from "../support/registry.ts";
import { leastWhile, runningTasks } from "../support/replicas.ts";
import { type Ended, managersAndWorkers, openRig, type Rig, runShell, startBelt } from "../support/rig.ts";

let rig: Rig;
let folder: string;
let mg1: Outside;
let machines: Outside[];
beforeAll(async () => {
  const images = await appImages();
  rig = await openRig("stacks", managersAndWorkers(2));
  folder = path.resolve(rig.state, "../..");
  const up = await rig.up();
  expect(up.code, said(up)).toBe(0);
  for (const tar of Object.values(images)) await belt(0, "push", "--input", tar);
  machines = await Promise.all(["mg1", "node1", "node2"].map(rig.machine));
  [mg1] = machines as [Outside];
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const said = ({ stdout, stderr }: Ended) => `${stdout}\n${stderr}`;
const write = (name: string, text: string) => writeFile(path.join(folder, name), text);
const docker = async (...words: string[]) => (await mg1.run("docker", ...words)).trim();
const names = async (kind: string, stack: string) =>
  (await docker(kind, "ls", "-f", `label=com.docker.stack.namespace=${stack}`, "--format", "{{.Name}}"))
    .split("\n")
    .filter(Boolean)
    .sort();
const containers = async (service: string) =>
  [...(await runningTasks(machines))].flatMap(([id, name]) => (name.startsWith(service) ? [id] : [])).sort();
const revisions = async (stack: string) =>
  JSON.parse((await rig.belt("stack", "ls", stack, "--json")).stdout).stacks[0].revisions.map(
    ({ number, state }: { number: number; state: string }) => `${number} ${state}`,
  );

async function belt(code: number, ...words: string[]) {
  const ended = await rig.belt(...words);
  expect(ended.code, said(ended)).toBe(code);
  return said(ended);
}

const deploy = (code: number, stack: string, ...words: string[]) =>
  belt(code, "stack", "deploy", "-c", `${stack}.yml`, "--grace", "8s", ...words, stack);

async function diff(stack: string, ...words: string[]) {
  const ended = await rig.belt("stack", "diff", "-c", `${stack}.yml`, ...words, stack);
  expect(ended.code, said(ended)).toBe(0);
  return ended.stdout;
}

describe("an application of three services", () => {
  const [password, firstKey, secondKey] = ["correct-horse-9", "first-key-1234", "second-key-5678"];
  const shop = ({ image = "nginx:1", constraint = "node.role != none", cache = true } = {}) =>
    write(
      "shop.yml",
      `version: "3.9"
services:
  web:
    image: localhost:1/${image}
    ports: ["8080:80"]
    secrets: [key]
    configs: [{ source: page, target: /usr/share/nginx/html/index.html }]
    environment: { GREETING: "\${GREETING}" }
    healthcheck: { test: "wget -qO- http://127.0.0.1/", interval: 1s }
    deploy:
      replicas: 2
      placement: { constraints: ["${constraint}"] }
      update_config: { order: start-first }
  db:
    image: localhost:1/postgres:1
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: "pg_isready -h 127.0.0.1", interval: 1s, start_period: 60s }
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname == node1] } }
${cache ? "  cache: { image: localhost:1/redis:1 }" : ""}
volumes: { data: }
configs: { page: { file: ./page.html } }
secrets: { key: { file: ./key.txt }, password: { file: ./password.txt } }
`,
    );
  const env = ["--env-file", "shop.env"];
  const key = async () => (await rig.belt("exec", "shop_web.1", "--", "cat", "/run/secrets/key")).stdout;

  it("is deployed, and a second deploy changes nothing", async () => {
    await Promise.all([shop(), write("shop.env", "GREETING=a#b\n"), write("page.html", "shop\n")]);
    await Promise.all([write("key.txt", firstKey), write("password.txt", password)]);
    expect(await diff("shop", ...env)).toMatch(/\+ network shop_default\n.*\+ service shop_web/s);
    expect(await deploy(0, "shop", ...env)).not.toContain("did not keep");
    const before = await containers("shop_");
    expect(before).toHaveLength(4);
    expect((await rig.belt("exec", "shop_web.2", "--", "sh", "-c", "echo $GREETING")).stdout).toBe("a#b");
    expect(await diff("shop", ...env)).toBe("");
    expect(await deploy(0, "shop", ...env)).toContain("Nothing changed");
    expect(await containers("shop_")).toEqual(before);
  });

  it("keeps its web replicas through a migration, a new secret, two bad deploys, a rollback and a prune", async () => {
    const { least, samples } = await leastWhile(machines, "shop_web", async () => {
      const sql = "create table orders (id int); insert into orders values (42); select id from orders";
      const psql = `PGPASSWORD=$(cat /run/secrets/password) psql -h db -Atc "${sql}"`;
      expect(await belt(0, "run", "shop_db", "--", "sh", "-c", psql)).toContain("42");

      const [web, db] = [await containers("shop_web"), await containers("shop_db")];
      await write("key.txt", secondKey);
      expect(await diff("shop", ...env)).toMatch(
        /^\+ secret shop_key_\w{12}\n~ service shop_web \(its tasks are replaced\)\n {4}secrets\[key]: .*$/,
      );
      await deploy(0, "shop", ...env);
      expect(await key()).toBe(secondKey);
      expect((await containers("shop_web")).filter((id) => web.includes(id))).toEqual([]);

      await shop({ image: "nginx:missing" });
      expect(await deploy(1, "shop", ...env)).toMatch(/shop_web\.\d on \w+: no such image: localhost:1\/nginx:missing/);
      await shop({ constraint: "node.labels.gpu == yes" });
      expect(await deploy(1, "shop", ...env)).toMatch(/shop_web\.\d: no node fits: .*node\.labels\.gpu == yes/);
      expect(await revisions("shop")).toEqual(["4 failed", "3 failed", "2 good", "1 good"]);

      const other = path.join(folder, "other");
      await mkdir(path.join(other, ".belt"), { recursive: true });
      await write("passphrase", "a long enough passphrase\n");
      await chmod(path.join(folder, "passphrase"), 0o600);
      await belt(0, "export", "--passphrase-file", "passphrase", "other/shop.belt");
      const second = async (...words: string[]) => {
        const ended = await startBelt(other, words).ended;
        expect(ended.code, said(ended)).toBe(0);
        return said(ended);
      };
      await second("import", "shop.belt", "--passphrase-file", "../passphrase");
      expect(await second("stack", "rollback", "shop")).toContain("revision 2");
      await shop();
      expect(await diff("shop", ...env)).toBe("");
      expect(await second("stack", "rollback", "shop")).toContain("revision 1");
      expect(await key()).toBe(firstKey);

      await shop({ cache: false });
      expect(await deploy(0, "shop", ...env)).toMatch(/shop_cache.*--prune/);
      expect(await names("service", "shop")).toContain("shop_cache");
      await deploy(0, "shop", ...env, "--prune");
      expect(await names("service", "shop")).toEqual(["shop_db", "shop_web"]);
      expect(await containers("shop_db")).toEqual(db);
    });
    expect(samples).toBeGreaterThan(100);
    expect(least).toBe(2);
    expect(await revisions("shop")).toHaveLength(5);
  });

  it("leaves no secret in a revision, the journal or a log", async () => {
    const { brotliDecompressSync } = await import("node:zlib");
    const configs = (await mg1.queryEngine("/configs")) as { Spec: { Name: string; Data: string } }[];
    const texts = configs.flatMap(({ Spec }) =>
      Spec.Name.startsWith("belt-") ? [brotliDecompressSync(Buffer.from(Spec.Data, "base64")).toString()] : [],
    );
    expect(texts).toHaveLength(5);
    for (const entry of await readdir(rig.state, { recursive: true, withFileTypes: true }))
      if (entry.isFile()) texts.push(await readFile(path.join(entry.parentPath, entry.name), "latin1"));
    for (const secret of [password, firstKey, secondKey])
      for (const form of [secret, btoa(secret)]) expect(texts.join()).not.toContain(form);
  });

  it("is removed with all but its volume", async () => {
    await belt(2, "stack", "rm", "shop");
    await belt(0, "stack", "rm", "shop", "--yes");
    for (const kind of ["service", "network", "secret", "config"]) expect(await names(kind, "shop")).toEqual([]);
    expect(await containers("shop_")).toEqual([]);
    expect(await machines[1]?.run("docker", "volume", "ls", "-q")).toContain("shop_data");
  });
});

const idle = "trap exit TERM; while :; do sleep 0.2; done";
const shell = (script: string) => ({ image: "localhost:1/nginx:1", command: ["sh", "-c", script] });
const stack = (name: string, services: object, rest = {}) =>
  write(`${name}.yml`, JSON.stringify({ version: "3.9", services, ...rest }));

it("takes over a stack of plain docker with the same specs, and rolls only what has a secret", async () => {
  await write("token.txt", "a token\n");
  const rich = {
    ...shell(idle),
    init: false,
    hostname: "rich",
    environment: { EMPTY: "", LINES: "a\nb" },
    labels: { empty: "" },
    stop_grace_period: "0s",
    ports: ["8081:80", { target: 53, published: 5353, protocol: "udp", mode: "host" }],
    volumes: ["vol:/v", "/etc/hostname:/h:ro", { type: "tmpfs", target: "/t", tmpfs: { size: 4096 } }],
    networks: { back: { aliases: ["other"] } },
    dns: ["127.0.0.1"],
    extra_hosts: ["a:127.0.0.2"],
    cap_drop: ["NET_RAW"],
    sysctls: { "net.core.somaxconn": 512 },
    ulimits: { nofile: { soft: 512, hard: 1024 } },
    logging: { driver: "json-file", options: { "max-size": "1m" } },
    healthcheck: { disable: true },
    deploy: {
      labels: { "traefik.enable": "true" },
      resources: { limits: { cpus: "0.5", memory: "64M" }, reservations: { memory: "8M" } },
      restart_policy: { delay: "1s" },
      update_config: { parallelism: 0 },
      rollback_config: { delay: "1s" },
      placement: { max_replicas_per_node: 1, preferences: [{ spread: "node.labels.zone" }] },
    },
  };
  const services = {
    rich,
    hosts: { ...shell(idle), networks: ["host"], deploy: { mode: "global" } },
    keyed: { ...shell(idle), secrets: ["token"], deploy: { endpoint_mode: "dnsrr" } },
  };
  const networks = { back: { attachable: true }, host: { external: true } };
  await stack("old", services, { networks, volumes: { vol: {} }, secrets: { token: { file: "token.txt" } } });
  const plain = await runShell(folder, "belt docker stack deploy --resolve-image never -c old.yml old");
  expect(plain.code, plain.output).toBe(0);
  await expect.poll(() => containers("old_"), { timeout: 60_000 }).toHaveLength(5);
  const specs = async () => {
    const all = JSON.parse(await docker("service", "inspect", "old_rich", "old_hosts", "old_keyed"));
    return JSON.stringify(all.map(({ Spec }: { Spec: unknown }) => Spec))
      .replaceAll(/"(Target|SecretID)":"\w{25}"/g, "")
      .replace(/old_token_\w{12}/, "old_token");
  };
  const [dockers, others] = [await specs(), [...(await containers("old_rich")), ...(await containers("old_hosts"))]];
  const changes = await diff("old");
  expect(changes).toContain("are restarted once");
  expect(changes.match(/service \w+/g)).toEqual(["service old_keyed"]);
  await deploy(0, "old");
  expect(await containers("old_")).toEqual(expect.arrayContaining(others));
  expect(await diff("old")).toBe("");
  await belt(0, "stack", "rollback", "old");
  expect(await docker("service", "inspect", "old_keyed")).toContain('"SecretName": "old_token"');
  await belt(0, "stack", "rm", "old", "--yes");
  expect(await deploy(0, "old")).not.toContain("did not keep");
  expect(await specs()).toBe(dockers);
  await belt(0, "stack", "rm", "old", "--yes");
});

it("understands jobs, one-shots and zero replicas, and runs none again without a change", async () => {
  const services = (script: string) => ({
    job: { ...shell(script), deploy: { mode: "replicated-job", replicas: 2, restart_policy: { condition: "none" } } },
    everywhere: { ...shell("true"), deploy: { mode: "global-job" } },
    once: { ...shell(script), deploy: { restart_policy: { condition: "none" } } },
    off: { ...shell(idle), deploy: { replicas: 0 } },
  });
  const tasks = () => docker("stack", "ps", "-q", "ends");
  await stack("ends", services("sleep 1"));
  await deploy(0, "ends");
  await stack("ends", services("true"));
  await deploy(0, "ends");
  const before = await tasks();
  expect(await deploy(0, "ends")).toContain("Nothing changed");
  expect(await tasks()).toBe(before);
  await stack("ends", services("echo no such column; exit 3"));
  for (const _ of ["fails", "is tried again"]) {
    const output = await deploy(1, "ends");
    expect(output).toMatch(/ends_job\.\d on \w+: it ended with exit code 3/);
    expect(output).toMatch(/ends_once\.1 \| no such column/);
  }
  await belt(0, "stack", "rm", "ends", "--yes");
});

it("never runs a renamed service beside the old one on its volume, and moves none away from its data unasked", async () => {
  const script =
    "trap 'sleep 3; echo stop >>/data/log; exit' TERM; echo start >>/data/log; while :; do sleep 0.2; done";
  const ports = [{ target: 80, published: 9091, mode: "host" }];
  const db = (name: string, constraint: string, more = "") => {
    const service = {
      ...shell(script + more),
      ports,
      volumes: ["data:/data"],
      deploy: { placement: { constraints: [constraint] } },
    };
    return stack("kept", { [name]: service }, { volumes: { data: {} } });
  };
  await db("db", "node.hostname == node1");
  await deploy(0, "kept");
  await db("pg", "node.hostname == node1");
  expect(await deploy(2, "kept")).toMatch(/volume kept_data.*--prune/s);
  await deploy(0, "kept", "--prune");
  await belt(0, "stack", "rollback", "kept");
  expect((await rig.belt("exec", "kept_db", "--", "cat", "/data/log")).stdout).toBe("start\nstop\nstart\nstop\nstart");
  await db("db", "node.role == worker", " # new");
  expect(await belt(0, "stack", "diff", "-c", "kept.yml", "kept")).toContain(
    "may start on another node, without volume kept_data on node1",
  );
  await db("db", "node.hostname == node2");
  expect(await diff("kept")).toContain("its tasks are replaced");
  expect(await deploy(4, "kept")).toContain("away from volume kept_data on node1");
  await deploy(0, "kept", "--allow-data-loss");
  await belt(0, "stack", "rm", "kept", "--yes");
});

it("names each cause with the end of the log, and hides secrets there", async () => {
  await write("token.txt", "plain words\n");
  await docker("run", "-d", "--rm", "--name", "squatter", "-p", "9090:80", "localhost:1/nginx:1");
  const onManager = { placement: { constraints: ["node.role == manager"] } };
  const services = {
    memory: { ...shell("sleep 1; exec tail /dev/zero"), deploy: { resources: { limits: { memory: "32M" } } } },
    sick: { ...shell(idle), healthcheck: { test: "echo no pulse; exit 1", interval: "1s", retries: 1 } },
    port: { ...shell(idle), ports: [{ target: 80, published: 9090, mode: "host" }], deploy: onManager },
    large: { ...shell(idle), deploy: { resources: { reservations: { memory: "900G" } } } },
    crash: { ...shell("echo cannot log in with $$(cat /run/secrets/token); sleep 2; exit 7"), secrets: ["token"] },
    ends: shell("true"),
  };
  await stack("bad", services, { secrets: { token: { file: "token.txt" } } });
  const output = await deploy(1, "bad");
  expect(output).toMatch(/bad_memory\.1 on \w+: it ran out of memory/);
  expect(output).toMatch(/bad_sick\.1 on \w+: its health check fails: no pulse/);
  expect(output).toContain("bad_port.1 on mg1: port 9090 is already in use");
  expect(output).toMatch(/bad_large\.1: no node fits: no room for its reservation/);
  expect(output).toMatch(/bad_ends\.1 on \w+: it ended with exit code 0/);
  expect(output).toContain("bad_crash.1 | cannot log in with [secret]");
  await docker("rm", "-f", "squatter");
  // It exits with 0 when it is stopped for its health, as a one-shot does.
  await stack("bad", { sick: { ...services.sick, deploy: { restart_policy: { condition: "on-failure" } } } });
  expect(await deploy(1, "bad")).toMatch(/bad_sick\.1 on \w+: its health check fails: no pulse/);
  await belt(0, "stack", "rm", "bad", "--yes");
});

it("fails when Docker rolls back, and is finished by the same command after a kill", async () => {
  const update_config = { failure_action: "rollback", order: "start-first" };
  const web = (script: string) => stack("auto", { web: { ...shell(script), deploy: { replicas: 2, update_config } } });
  await web(idle);
  await deploy(0, "auto");
  await web("exit 1");
  expect(await deploy(1, "auto")).toMatch(/auto_web\.\d on \w+: it ended with exit code 1; Docker has rolled it back/);
  await web(idle);
  await deploy(0, "auto");

  await web(`: new; ${idle}`);
  const old = await containers("auto_web");
  const running = rig.start("stack", "deploy", "-c", "auto.yml", "auto", "--json");
  await running.event(({ event }) => event === "work-started");
  expect(await belt(4, "rm", "node2", "--yes")).toContain("belt stack deploy");
  running.kill();
  await running.ended;
  expect((await revisions("auto"))[0]).toBe("4 unfinished");
  expect(said(await rig.belt("status"))).toContain("belt stack deploy");
  await deploy(0, "auto");
  expect((await revisions("auto"))[0]).toBe("4 good");
  expect((await containers("auto_web")).filter((id) => old.includes(id))).toEqual([]);
  expect(await belt(0, "status")).not.toContain("belt stack deploy");
  await belt(0, "stack", "rm", "auto", "--yes");
});

it("rolls a service with --push when its image was rebuilt, and rolls back to the old one", async () => {
  const env = { DOCKER_HOST: `unix://${await mg1.pathOf("/run/docker.sock")}` };
  const build = (text: string) =>
    mg1.script(`docker run --name built localhost:1/nginx:1 sh -c 'echo ${text} >/version'
docker commit built localhost:1/built:1; docker rm built`);
  const push = async () => {
    const ended = await startBelt(folder, ["stack", "deploy", "-c", "own.yml", "--push", "own"], { env }).ended;
    expect(ended.code, said(ended)).toBe(0);
    return said(ended);
  };
  const version = async () => (await rig.belt("exec", "own_web", "--", "cat", "/version")).stdout;
  const placement = { constraints: ["node.hostname == node2"] };
  await stack("own", { web: { ...shell(idle), image: "localhost:1/built:1", deploy: { placement } } });
  await build("one");
  await push();
  expect(await push()).toContain("Nothing changed");
  expect(await diff("own")).toBe("");
  await build("two");
  await push();
  expect(await version()).toBe("two");
  await belt(0, "stack", "rollback", "own");
  expect(await version()).toBe("one");
  await belt(0, "stack", "rm", "own", "--yes");
});

it("pins an image as Docker does, and sends the login of the cluster file with it", async () => {
  const gateway = (await mg1.run("ip", "route", "show", "default")).split(" ")[2] ?? "";
  await using registry = await startRegistry(gateway, "shop:hunter3");
  const server = `${gateway}:${registry.port}`;
  const node2 = machines[2] as Outside;
  for (const machine of [mg1, node2]) {
    await machine.script(`sed -i '0,/{/s//{"insecure-registries":["${server}"],/' /etc/docker/daemon.json
systemctl reload docker`);
    await expect.poll(() => machine.run("docker", "info")).toContain(server);
  }
  const login = (password: string) =>
    rig.describe(
      `engine: { registries: [{ server: "${server}", username: shop, password: ${password} }] }\n${managersAndWorkers(2)}`,
    );
  const placement = { constraints: ["node.hostname == node2"] };
  await stack("private", {
    web: { image: `${server}/shop:1`, command: ["/bin/busybox", "sleep", "1d"], deploy: { placement } },
  });
  await login("hunter2");
  expect(await deploy(1, "private")).toContain("could not get the digest of");
  await login("hunter3");
  expect(await deploy(0, "private")).not.toMatch(/hunter|did not keep/);
  const { TaskTemplate } = JSON.parse(await docker("service", "inspect", "private_web"))[0].Spec;
  expect(TaskTemplate.ContainerSpec.Image).toMatch(/\/shop:1@sha256:\w{64}$/);
  expect(TaskTemplate.Placement.Platforms).toEqual([{ Architecture: "amd64", OS: "linux" }]);
  expect(await diff("private")).toBe("");
  const before = await containers("private_web");
  await login("hunter4");
  await deploy(0, "private");
  expect(await containers("private_web")).toEqual(before);
});
