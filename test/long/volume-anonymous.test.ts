import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { must, on } from "../support/database.ts";
import { managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const image = "localhost:1/db:1";
const anonymous = /anonymous volume \w+ at \/data/;
let rig: Rig;

beforeAll(async () => {
  const more = "host: { packages: [restic] }\nbackup: { to: ./backups, volumes: { every: 1h } }\n";
  rig = await openRig("vol-anon", `${managersAndWorkers(1)}${more}`);
  await must(rig, "up --yes");
  await using folder = await temporaryFolder();
  const words = ["--change", "VOLUME /data", await busyboxTar(folder.path), image];
  expect((await rig.belt("--host", "mg1,node1", "docker", "import", ...words)).code).toBe(0);
});
afterAll(() => rig[Symbol.asyncDispose]());

async function deploy({ volumes = [], labels = {}, node = "node1", code = 0 } = {}) {
  const db = {
    image,
    command: ["/bin/sh", "-c", "echo row >>/data/rows; echo 1 >/conf/file; exec /bin/busybox sleep 1d"],
    stop_grace_period: "0s",
    volumes,
    deploy: { labels, placement: { constraints: [`node.hostname==${node}`] } },
  };
  await writeFile(
    path.resolve(rig.state, "../../shop.yml"),
    JSON.stringify({ services: { db }, volumes: { conf: {} } }),
  );
  return await must(rig, "stack deploy -c shop.yml shop", code);
}

const task = () => on(rig, "node1", "docker ps -qf name=shop_db");

it("names the files in the image's volume of a service that mounts nothing", async () => {
  expect(await deploy()).toMatch(anonymous);
  expect(await deploy()).not.toMatch(anonymous);
  for (const command of ["service restart shop_db", "service scale shop_db=0 --dry-run", "stack rm shop --dry-run"])
    expect(await must(rig, command), command).toMatch(anonymous);
  expect(await must(rig, "service pin shop_db mg1", 4)).toMatch(anonymous);
});

it("stops no service for a backup that would lose such files, until they are disposable", async () => {
  const [volumes, labels] = [["conf:/conf"], { "belt.backup": "stop" }];
  await deploy({ volumes, labels });
  const before = await task();
  for (const command of ["volume backup --dry-run", "volume backup"])
    expect(await must(rig, command, 4)).toMatch(/cannot stop what writes shop_conf.*belt\.data\.disposable/s);
  expect(await task()).toBe(before);
  await deploy({ volumes, labels: { ...labels, "belt.data.disposable": "/data" } });
  expect(await must(rig, "volume backup")).not.toMatch(anonymous);
  await deploy({ volumes, labels });
  expect(await must(rig, "volume restore shop_conf --replace")).toMatch(anonymous);
  expect(await must(rig, "stack rm shop --yes")).toMatch(anonymous);
});

it("keeps the files in a mount at that path, which follows a copy that is made as advised", async () => {
  const volumes = ["/srv/db:/data"];
  for (const name of ["mg1", "node1"]) await on(rig, name, "mkdir /srv/db");
  expect(await deploy({ volumes })).not.toMatch(anonymous);
  expect(await deploy({ volumes, node: "mg1", code: 4 })).toContain("copy its data with owners and times");
  await must(rig, "service scale shop_db=0");
  const archive = await on(rig, "node1", "tar -C /srv -cz db | base64 -w 0");
  await on(rig, "mg1", `echo ${archive} | base64 -d | tar -C /srv -xz`);
  await deploy({ volumes, node: "mg1" });
  expect(await on(rig, "mg1", "cat /srv/db/rows")).toBe("row\nrow\n");
});
