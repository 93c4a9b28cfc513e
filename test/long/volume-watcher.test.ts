import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { deployDatabase, must, on, patiently, postgres, pushPostgres, startClient } from "../support/database.ts";
import { managersAndWorkers, type Rig } from "../support/rig.ts";
import { startS3 } from "../support/s3-server.ts";
import { openWatchedRig } from "../support/watched-rig.ts";

const labels = { "belt.backup": "stop" };
const ending = new AsyncDisposableStack();
let watched: Awaited<ReturnType<typeof openWatchedRig>>;
let s3: Awaited<ReturnType<typeof startS3>>;
let client: Awaited<ReturnType<typeof startClient>>;
let rig: Rig;

const replicas = "docker service inspect -f {{.Spec.Mode.Replicated.Replicas}} shop_db";
const alerted = (meant: RegExp) => expect.poll(() => watched.alerts.join("\n"), patiently).toMatch(meant);
const pause = () =>
  vi.waitFor(() => on(rig, "mg1", `timeout 20 sh -c 'until [ $(${replicas}) = 0 ]; do sleep 0.2; done'`), {
    timeout: 300_000,
  });

beforeAll(async () => {
  s3 = ending.use(await startS3());
  watched = ending.use(
    await openWatchedRig("vol-watch", "restartAfter: 5m", managersAndWorkers(1).replace("groups:\n", "")),
  );
  ({ rig } = watched);
  for (const [name, value] of Object.entries(s3.env)) vi.stubEnv(name, value);
  vi.stubEnv("AWS_ENDPOINT_URL_S3", await s3.relayAt((await on(rig, "mg1", "ip route show default")).split(" ")[2]));
  await rig.describe(`${watched.text}backup: { to: "s3://backups/shop", volumes: { every: 1h, verifyEvery: 1h } }\n`);
  await must(rig, "up --yes");
  await pushPostgres(rig);
  await deployDatabase(rig, { labels });
  client = await startClient(rig);
  await client.expectAllRows();
  rig.start("watch");
});
afterAll(() => ending.disposeAsync());

it("a store that falls silent in the watcher's pause holds up neither a deploy, the database nor the alert", async () => {
  await pause();
  s3.signal("SIGSTOP");
  using _ = { [Symbol.dispose]: () => s3.signal("SIGCONT") };
  const idle = { image: postgres, entrypoint: ["sleep", "3600"], stop_signal: "SIGKILL" };
  await writeFile(path.join(watched.cwd, "other.yml"), JSON.stringify({ services: { idle } }));
  await must(rig, "stack deploy -c other.yml other");
  expect(await on(rig, "mg1", replicas)).toBe("0\n");
  await alerted(/cannot back up all volumes: .*no progress/);
  await client.expectAllRows();
});

it("the watcher, whose own backup has just failed, starts a database that a killed backup has stopped", async () => {
  const running = rig.start("volume", "backup");
  await pause();
  running.kill();
  await alerted(/the backup of shop_db failed/);
  await client.expectAllRows();
});

it("a deploy of the stopped service waits for the backup, which resolves the alerts and is verified", async () => {
  const backingUp = must(rig, "volume backup --wait-for-lock 2m");
  await pause();
  await deployDatabase(rig, { labels, release: "2" });
  expect(await backingUp).toMatch(/backed up shop_pg .*stop/);
  await client.expectAllRows();
  await alerted(/resolved.*the backup of shop_db failed/);
  await alerted(/resolved.*cannot back up/);
  const record = () => on(rig, "mg1", "docker config inspect -f '{{.Spec.Labels}}' beltkit-volumes");
  await expect.poll(record, patiently).toMatch(/"verified":\{"at":"[^"]+"\}/);
});
