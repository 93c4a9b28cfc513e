import { writeFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Outside } from "../support/outside.ts";
import { openRig, type Rig, runShell } from "../support/rig.ts";

/** Each run notes its start and its end on its machine, and lasts while the file `hold` is there. */
const job = `
    image: localhost:1/box:1
    command:
      - /bin/busybox
      - sh
      - -ec
      - echo \${TAG} >>/log/started; \${STEP:-true}; while [ -e /log/hold ]; do sleep 0.2; done; echo \${TAG} | tee -a /log/ended
    volumes: ["/srv:/log"]
    stop_grace_period: 2s
    deploy: { mode: replicated-job, restart_policy: { condition: "\${RETRY:-none}", delay: 1s } }
networks: { default: { external: true, name: host } }
`;
const shop = `services:
  web:
    image: localhost:1/box:1
    deploy: { replicas: 0 }
    depends_on: { migrate: { condition: service_completed_successfully } }
  migrate:${job}`;

const names = ["mg1", "mg2", "mg3"];
const deploys = 20;
const slowly = { interval: 500 };
let rig: Rig;
let folder: string;
let machines: Record<string, Outside>;
beforeAll(async () => {
  rig = await openRig("elections", 'groups:\n  managers: { role: manager, machines: "mg[1:3]" }\n');
  folder = path.resolve(rig.state, "../..");
  const up = await rig.up();
  expect(up.code, up.stderr).toBe(0);
  machines = Object.fromEntries(await Promise.all(names.map(async (name) => [name, await rig.machine(name)])));
  for (const name of names)
    await sh(0, `tar -C / -c bin/busybox | belt --host ${name} docker import - localhost:1/box:1`);
  await onAll("touch /srv/started /srv/ended");
  await writeFile(path.join(folder, "shop.yml"), shop);
  await writeFile(path.join(folder, "jobs.yml"), `services:\n  seed:${job}`);
});
afterAll(() => rig[Symbol.asyncDispose]());

async function sh(code: number, line: string): Promise<string> {
  const ended = await runShell(folder, line);
  expect(ended.code, `${line}\n${ended.output}`).toBe(code);
  return ended.output;
}

const onAll = async (script: string) =>
  (await Promise.all(names.map((name) => machines[name].script(script)))).join("\n");
const count = async (file: string, tag: string) =>
  (await onAll(`cat /srv/${file}`)).split("\n").filter((one) => one === tag).length;
const runsOf = async (tag: string) => [await count("started", tag), await count("ended", tag)];
const deploy = (tag: string, variables = "") => sh(0, `TAG=${tag} ${variables} belt stack deploy -c shop.yml shop`);
const nodes = (asked: string) =>
  machines[asked].script("timeout 5 docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}' || true");
const tags = (prefix: string) => Array.from({ length: deploys }, (_, index) => `${prefix}${index}`);

/** The leader, once all managers are back. */
async function leader(): Promise<string> {
  let listed = "";
  const look = async () => {
    listed = await nodes("mg1");
    return listed.match(/Ready (Leader|Reachable)/g);
  };
  await expect.poll(look, slowly).toHaveLength(3);
  return /(\w+) Ready Leader/.exec(listed)[1];
}

/** Freezes a manager's engine until the others list the nodes in this way. */
async function stall(name: string, listed: string, meanwhile?: () => Promise<unknown>): Promise<void> {
  await machines[name].script('kill -STOP "$(cat /run/docker.pid)"');
  try {
    await expect.poll(() => nodes(names.find((other) => other !== name)), slowly).toMatch(new RegExp(listed, "m"));
    await meanwhile?.();
  } finally {
    await machines[name].script('kill -CONT "$(cat /run/docker.pid)"');
  }
}

/** Stalls the leader until there is another, and gives the name of the old one. */
async function changeLeader(known?: string): Promise<string> {
  const old = known ?? (await leader());
  await stall(old, `^(?!${old}).* Leader`);
  return old;
}

it("runs the migration once for each deploy under a former leader", async () => {
  for (const led = new Set(); !led.has(await leader());) led.add(await changeLeader());
  for (const tag of tags("calm")) {
    await deploy(tag);
    expect(await runsOf(tag), tag).toEqual([1, 1]);
  }
  expect(await sh(0, "belt logs shop_migrate")).toContain(tags("calm").at(-1));
  expect(await sh(0, "belt ps shop_migrate")).toMatch(/^shop_migrate\.mg\d .* complete /m);
  await sh(0, "belt status --check");
});

it("runs it once if the leader changes during each", { timeout: 3_600_000 }, async () => {
  for (const [index, tag] of tags("rough").entries()) {
    await leader();
    await onAll("touch /srv/hold");
    const disturb = async () => {
      await expect.poll(() => count("started", tag), slowly).toBeGreaterThan(0);
      // Every other run ends while the swarm has no leader.
      if (index % 2 === 1) await onAll("systemd-run -q --on-active=4 --timer-property=AccuracySec=1s rm -f /srv/hold");
      await changeLeader();
      await onAll("rm -f /srv/hold");
    };
    await Promise.all([deploy(tag), disturb()]);
    expect(await runsOf(tag), tag).toEqual([1, 1]);
  }
});

it("runs it once if the leader stalls while belt starts it", async () => {
  for (const [index, tag] of tags("early").slice(0, 6).entries()) {
    const old = await leader();
    await writeFile(path.join(folder, "tag.env"), `TAG=${tag}\n`);
    const running = rig.start("stack", "deploy", "-c", "shop.yml", "--env-file", "tag.env", "--json", "shop");
    await running.event(({ work }) => work === "Run shop_migrate");
    await setTimeout(index * 120);
    await changeLeader(old);
    const { code, stderr } = await running.ended;
    expect([code, await runsOf(tag)], stderr).toEqual([0, [1, 1]]);
  }
});

it.each([
  ["completed", "true", 0, [1, 1]],
  ["failed", "trap 'exit 3' EXIT", 1, [1, 1]],
  ["was stopped", "trap 'exit 0' TERM; sleep 1d & wait", 1, [1, 0]],
])("sees that a migration %s while its node was declared down", async (what, step, code, runs) => {
  const tag = what.replace(" ", "-");
  await leader();
  await onAll("touch /srv/hold");
  const disturb = async () => {
    await expect.poll(() => count("started", tag), slowly).toBe(1);
    const [, node] = /^shop_migrate\.(\w+)/m.exec(await sh(0, "belt ps shop_migrate"));
    await stall(node, `${node} Down`, () => onAll("rm /srv/hold; sleep 2"));
  };
  const line = `TAG=${tag} STEP="${step}" belt stack deploy -c shop.yml shop`;
  await Promise.all([sh(code, line), disturb()]);
  if (code === 0) expect(await sh(0, line)).toContain("Nothing changed");
  expect(await runsOf(tag)).toEqual(runs);
});

it("retries a migration until it completes, and repeats none after later elections", async () => {
  await deploy("retried", "RETRY=on-failure STEP='mkdir /log/tried && exit 3'");
  const [started] = await runsOf("retried");
  expect(started).toBeGreaterThan(1);
  for (const _ of names) await changeLeader();
  await leader();
  expect(await runsOf("retried")).toEqual([started, 1]);
  for (const tag of [...tags("calm"), ...tags("rough")]) expect(await runsOf(tag), tag).toEqual([1, 1]);
});

it("makes a second deploy of the stack wait for the first", async () => {
  await onAll("touch /srv/hold");
  const first = deploy("first");
  await expect.poll(() => machines["mg1"].script("docker config ls"), slowly).toContain("belt-shop-lease-");
  await sh(0, "belt stack rm other --yes");
  expect(await sh(4, "TAG=second belt stack deploy -c shop.yml --wait-for-lock 0s shop")).toContain(
    "the stack shop is locked",
  );
  await writeFile(path.join(folder, "second.env"), "TAG=second\n");
  const second = rig.start("stack", "deploy", "-c", "shop.yml", "--env-file", "second.env", "--json", "shop");
  await second.event(({ message }) => message?.includes("holds the stack shop"));
  await onAll("rm /srv/hold");
  await first;
  expect([(await second.ended).code, await runsOf("first"), await runsOf("second")]).toEqual([0, [1, 1], [1, 1]]);
});

it("fails the deploy of a plain job that Docker overruns, with a fix that ends it", async () => {
  let output = "";
  // The orchestrators race, so a job may also be lucky.
  for (const tag of tags("job")) {
    const ended = await runShell(folder, `TAG=${tag} belt stack deploy -c jobs.yml jobs`);
    output = ended.output;
    if (ended.code !== 0) break;
    expect(await runsOf(tag)).toEqual([1, 1]);
  }
  expect(output).toContain("jobs_seed: Docker has started more tasks of this job than were asked for");
  await sh(0, `${/deploy again: (.*)/.exec(output)[1]} --yes`);
  for (const tag of tags("fixed").slice(0, 3)) {
    await sh(0, `TAG=${tag} belt stack deploy -c jobs.yml jobs`);
    expect(await runsOf(tag)).toEqual([1, 1]);
  }
});
