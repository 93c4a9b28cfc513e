import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Outside } from "../support/outside.ts";
import { openRig, type Rig, runShell } from "../support/rig.ts";

/** The migration needs the mark that the database leaves when it is up, and notes each of its runs beside it. */
const shop = `
x-app: &app
  image: localhost:1/app:\${TAG}
  stop_grace_period: 0s
services:
  web:
    <<: *app
    command: sleep 1d
    deploy: { update_config: { monitor: 1s, parallelism: 0 } }
    depends_on:
      migrate:
        condition: service_completed_successfully
  migrate:
    <<: *app
    command: [sh, -ec, "test -e /data/up; echo \${TAG} >>/data/runs; . /run/secrets/step"]
    secrets: [step]
    volumes: ["data:/data"]
    deploy: { mode: replicated-job }
    depends_on:
      db:
        condition: service_healthy
  db:
    image: localhost:1/app:1
    command: [sh, -c, "sleep 1; : >/data/up; sleep 1d"]
    stop_grace_period: 0s
    healthcheck: { test: "test -e /data/up", interval: 500ms, start_period: 60s }
    volumes: ["data:/data"]
networks: { default: { external: true, name: host } }
volumes: { data: }
secrets: { step: { file: step.sh } }
`;

let rig: Rig;
let folder: string;
let mg1: Outside;
beforeAll(async () => {
  rig = await openRig("releases", "groups:\n  managers: { role: manager, machines: mg1 }\n");
  folder = path.resolve(rig.state, "../..");
  const up = await rig.up();
  expect(up.code, up.stderr).toBe(0);
  mg1 = await rig.machine("mg1");
  await mg1.script(`tar -chf - /bin/sh /bin/sleep $(ldd /bin/sh /bin/sleep | grep -o '/[^ ]*lib[^ ]*' | sort -u) 2>/dev/null |
    docker import - localhost:1/app:1; for tag in 2 3; do docker tag localhost:1/app:1 localhost:1/app:$tag; done`);
  await writeFile(path.join(folder, "shop.yml"), shop);
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

async function sh(code: number, line: string): Promise<string> {
  const ended = await runShell(folder, line);
  expect(ended.code, `${line}\n${ended.output}`).toBe(code);
  return ended.output;
}

const deploy = (code: number, tag: number, step = "true") =>
  sh(code, `echo '${step}' >step.sh; TAG=${tag} belt stack deploy -c shop.yml shop`);
const lines = async (script: string) => (await mg1.script(script)).split("\n").filter(Boolean);
const runs = () => lines("cat $(docker volume inspect -f '{{.Mountpoint}}' shop_data)/runs");
const web = () => lines("docker ps -f name=shop_web --format '{{.Image}} {{.ID}}'");

it("migrates before the services roll, and never in a rollback", async () => {
  await deploy(0, 1);
  const first = await web();
  expect([await runs(), first]).toEqual([["1"], [expect.stringContaining("app:1 ")]]);
  expect(await sh(0, "TAG=1 belt stack diff -c shop.yml shop")).toContain("matches its files");
  expect(await deploy(0, 1)).toContain("Nothing changed");

  const failure = await deploy(1, 2, "echo no such column; exit 3");
  expect(failure).toMatch(/shop_migrate\.\d \| no such column\n.*the migration shop_migrate has failed.*exit code 3/s);
  expect([await runs(), await web()]).toEqual([["1", "2"], first]);
  expect(await sh(0, "belt stack rollback shop")).toContain("removed shop_migrate");

  await deploy(0, 3);
  expect(await web()).toEqual([expect.stringContaining("app:3 ")]);
  await sh(0, "belt stack rollback shop");
  expect([await runs(), await web()]).toEqual([["1", "2", "3"], [expect.stringContaining("app:1 ")]]);
  expect(await sh(0, "belt stack ls shop")).toMatch(/^5 .*back to 3 +web: localhost:1\/app:3 → localhost:1\/app:1$/m);
});

it("restarts and scales services", async () => {
  const [old] = await web();
  await sh(0, "belt service restart shop_web shop_migrate");
  expect([await runs(), await web()]).toEqual([["1", "2", "3", "3"], [expect.not.stringContaining(old)]]);
  expect(await sh(0, "belt service scale shop_web=2 shop_db=0")).toContain("resets the replicas of shop_web");
  expect([(await web()).length, await lines("docker ps -q -f name=shop_db")]).toEqual([2, []]);
  const diff = await sh(0, "TAG=3 belt stack diff -c shop.yml shop");
  expect(diff).toContain("deploy.replicas: 2 → 1");
  expect(diff).not.toContain("shop_migrate");
});
