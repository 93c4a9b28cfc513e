/** What the simulated world cannot show: files in volumes, processes in tasks, and logins. The tests share one service, in their order. */
import { execFileSync } from "node:child_process";
import { globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { loadState } from "../../src/core/hosts/load-state.ts";
import { checkHost, importCluster, openCluster, Secret } from "../../src/index.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { readOnly } from "../../src/util/read-only.ts";
import { busyboxTar } from "../support/busybox-image.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { folderOf, leftovers, must, on } from "../support/database.ts";
import { managersAndWorkers, openRig, type Rig, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

cheapPassphrases();

const { signal } = new AbortController();
const image = "localhost:1/box:1";
const web = {
  image,
  command: ["sh", "-c", "echo serving; exec busybox httpd -f -p 127.0.0.1:80 -h /data"],
  init: true,
  environment: { COLOR: "blue" },
  volumes: ["data:/data"],
  deploy: {
    endpoint_mode: "dnsrr",
    placement: { constraints: ["node.hostname == node1"] },
    update_config: { monitor: "1s" },
  },
};

let rig: Rig;
let cwd: string;
/** The files of the volume, as they were written. */
let written: string;

const printed = async (line: string) => {
  const { code, stdout, stderr } = await rig.belt(...line.split(" "));
  expect(code, stdout + stderr).toBe(0);
  return stdout;
};
const json = async (line: string) => JSON.parse(await printed(`${line} --json`));
const lines = async (node: string, script: string) => (await on(rig, node, script)).split("\n").filter(Boolean);
const inTask = (node: string, command: string) =>
  on(rig, node, `docker exec $(docker ps -qf name=shop_web) busybox ${command}`);
const filesIn = (node: string, volume: string) =>
  on(
    rig,
    node,
    `cd ${folderOf(volume)}; { find . -printf '%p %y %m %U:%G %n %T@ %l\\n'; find . -type f -exec cksum {} +; } | sort`,
  );

beforeAll(async () => {
  rig = await openRig("workload", `backup: { to: ./backups, volumes: { keep: 1d } }\n${managersAndWorkers(1)}`);
  cwd = path.resolve(rig.state, "../..");
  await must(rig, "up --yes");
  await must(rig, `--host mg1,node1 docker import ${await busyboxTar(cwd)} ${image}`);
  writeFileSync(path.join(cwd, "shop.yml"), JSON.stringify({ services: { web }, volumes: { data: {} } }));
  expect(await must(rig, "stack deploy -c shop.yml shop")).toMatch(/Deploying shop to cluster \w/);
  await on(
    rig,
    "node1",
    `cd ${folderOf("shop_data")}; mkdir 'a b'; head -c 1M /dev/urandom >'a b/random'
    echo first >rows; ln rows linked; ln -s nowhere broken; chown 4242:4343 rows; chmod 640 rows`,
  );
  written = await filesIn("node1", "shop_data");
});
afterAll(() => rig?.[Symbol.asyncDispose]());

describe("a task on a worker", () => {
  it("shows its log and what it uses", async () => {
    expect(await printed("logs shop_web --raw")).toBe("serving");
    const { tasks } = await json("stats shop_web");
    expect(tasks).toMatchObject([{ name: "shop_web.1", node: "node1", processes: 2 }]);
    expect(tasks[0].memoryBytes).toBeGreaterThan(0);
  });

  it("runs a command, whose output and exit code come back", async () => {
    const ended = await rig.belt("exec", "shop_web", "--", "sh", "-c", "echo $COLOR | busybox tee /mark; exit 7");
    expect(ended).toMatchObject({ code: 7, stdout: "blue" });
    expect(await inTask("node1", "cat /mark")).toBe("blue\n");
  });

  it("has files copied in and out", async () => {
    writeFileSync(path.join(cwd, "note"), "hello");
    await must(rig, "cp note shop_web:/ --dry-run");
    await must(rig, "cp shop_web:/data/rows fetched --dry-run");
    expect(await inTask("node1", "ls /")).not.toContain("note");
    expect(globSync(`${cwd}/fetched`)).toEqual([]);
    await must(rig, "cp note shop_web:/");
    expect(await inTask("node1", "cat /note")).toBe("hello");
    await must(rig, "cp shop_web:/data/rows fetched");
    expect(readFileSync(path.join(cwd, "fetched"), "utf8")).toBe("first\n");
  });

  it("answers on a forwarded port that it does not publish", async () => {
    await using cluster = await openCluster({ cwd });
    await using forward = await cluster.tasks.forward("shop_web", { ports: [{ local: 0, remote: 80 }] }, signal);
    const [{ address, local }] = forward.ports;
    expect(await (await fetch(`http://${address}:${local}/rows`)).text()).toBe("first\n");
  });

  it("shares its environment and volume with a one-off task, which is then removed", async () => {
    const ended = await rig.belt("run", "shop_web", "--", "sh", "-c", "echo $COLOR; busybox cat /data/rows; exit 7");
    expect(ended).toMatchObject({ code: 7, stdout: "blue\nfirst" });
    expect(await lines("mg1", "docker service ls --format '{{.Name}}'")).toEqual(["shop_web"]);
  });
});

describe("a volume", () => {
  let oldCopy: string;

  it("is listed with its node, service and size", async () => {
    const { volumes } = await json("volume ls");
    expect(volumes).toMatchObject([{ name: "shop_data", node: "node1", services: ["shop_web"], lastBackup: null }]);
    expect(volumes[0].bytes / 2 ** 20).toBeCloseTo(1, 1);
  });

  it("stays where it is in dry runs, which say what would move", async () => {
    expect(await must(rig, "volume move shop_data mg1 --dry-run")).toMatch(/from node1 to mg1, and stop shop_web/);
    expect(await must(rig, "evacuate node1 --copy-volumes --dry-run")).toContain("shop_data");
    expect(await lines("mg1", "docker volume ls -q")).toEqual([]);
    expect(await must(rig, "volume restore shop_data --dry-run")).toContain("Would install restic");
    for (const node of ["mg1", "node1"])
      expect(await lines(node, "command -v rsync || command -v restic || :")).toEqual([]);
    for (const command of ["evacuate", "swarm drain", "swarm leave"])
      expect(await must(rig, `${command} node1 --dry-run`, 4)).toContain("shop_data");
  });

  it("moves with its files and its service, and the old copy stays", async () => {
    [, oldCopy] = /belt volume rm (\S+)/.exec(await must(rig, "volume move shop_data mg1"));
    expect(await filesIn("mg1", "shop_data")).toBe(written);
    expect(await inTask("mg1", "cat /data/rows")).toBe("first\n");
    expect(await lines("node1", "docker ps -q")).toEqual([]);
    expect(await must(rig, "rm node1 --copy-volumes --dry-run")).toContain(`Delete with node1: volume ${oldCopy}`);
    expect(await filesIn("node1", oldCopy)).toBe(written);
  });

  it("is removed only where nothing uses it", async () => {
    await must(rig, `volume rm ${oldCopy} --yes`);
    expect(await lines("node1", "docker volume ls -q")).not.toContain(oldCopy);
    expect(await must(rig, "volume rm shop_data --node mg1 --yes", 4)).toContain("shop_web uses the volume");
  });

  it("is backed up to a folder that plain restic reads with the printed key", async () => {
    expect(await must(rig, "volume backup --dry-run")).toContain("shop_data on mg1");
    await must(rig, "volume backup");
    const { backups } = await json("volume backups");
    expect(backups).toMatchObject([{ volume: "shop_data", node: "mg1" }]);
    expect(await must(rig, "volume backup --dry-run")).not.toContain("Delete the backup"); // it is recent
    const env = { ...process.env, RESTIC_PASSWORD: await printed("volume key") };
    const dump = ["--no-cache", "-r", "backups/volumes", "dump", backups[0].id, "/_data/rows"];
    expect(execFileSync("restic", dump, { cwd, env, encoding: "utf8" })).toBe("first\n");
  });

  it("is restored under its service only with --replace, and the replaced files are kept", async () => {
    await on(rig, "mg1", `cd ${folderOf("shop_data")}; rm -rf 'a b'; echo second >rows; touch later`);
    const changed = await filesIn("mg1", "shop_data");
    expect(await must(rig, "volume restore shop_data --replace --dry-run")).toContain("restarts shop_web");
    expect(await must(rig, "volume restore shop_data --yes", 4)).toContain("would replace the data");

    const [, old] = /former data of shop_data is in (\S+)/.exec(await must(rig, "volume restore shop_data --replace"));
    expect(await filesIn("mg1", "shop_data")).toBe(written);
    expect(await inTask("mg1", "cat /data/rows")).toBe("first\n");
    expect(await filesIn("mg1", old)).toBe(changed);
  });

  it("has a backup that passes verification until it is damaged", async () => {
    expect(await must(rig, "volume verify")).toContain("Restored and compared 1 backup");
    const [pack] = globSync(`${cwd}/backups/volumes/data/*/*`).sort((a, b) => statSync(b).size - statSync(a).size);
    writeFileSync(pack, readFileSync(pack).fill(0, 1000, 2000));
    expect(await must(rig, "volume verify", 1)).toContain("cannot restore shop_data");
  });

  it("moves off a node that is evacuated with --copy-volumes, and no job or credential is left", async () => {
    await must(rig, "evacuate mg1 --copy-volumes --yes");
    expect(await filesIn("node1", "shop_data")).toBe(written);
    expect(await inTask("node1", "cat /data/rows")).toBe("first\n");
    for (const node of ["mg1", "node1"]) await expect.poll(() => on(rig, node, leftovers)).toBe("");
  });
});

it("prune removes the unused image that its dry run names, and no volume", async () => {
  const stored = () => lines("node1", "{ docker images -aq --no-trunc; docker volume ls -q; } | sort");
  await on(rig, "node1", "docker volume create unused");
  const before = await stored();
  const images = await lines("node1", "tar -cC /etc passwd | docker import -");
  expect((await json("prune node1 --dry-run")).nodes).toMatchObject([{ name: "node1", images }]);
  expect(await stored()).toEqual(expect.arrayContaining(images));
  await must(rig, "prune node1 --yes");
  expect(await stored()).toEqual(before);
});

it("push brings a saved image to a node that lacks it", async () => {
  const name = "localhost:1/pushed:1";
  const id = await on(
    rig,
    "mg1",
    `tar -cC /etc group | docker import - ${name}; docker save -o /root/saved.tar ${name}`,
  );
  await must(rig, `push --input ${await (await rig.machine("mg1")).pathOf("/root/saved.tar")}`);
  expect(await on(rig, "node1", `docker images -q --no-trunc ${name}`)).toBe(id);
});

it("an operator logs in from another folder until the access ends", async () => {
  const passphrase = new Secret("correct horse battery");
  await using owner = await openCluster({ cwd });
  await using elsewhere = await temporaryFolder();
  const { sealed } = await owner.access.give({ name: "oncall", days: 1 }, passphrase, signal);
  await importCluster(sealed, passphrase, { cwd: elsewhere.path });
  const logIn = () => startBelt(elsewhere.path, ["ssh", "node1", "--", "echo", "in"]).ended;
  expect(await logIn()).toMatchObject({ code: 0, stdout: "in" });
  await owner.access.end("oncall", signal);
  expect(await logIn()).toMatchObject({ stdout: "", stderr: expect.stringContaining("refused") });
});

it("a dry run can load a manager's state in a throwaway engine, as the plan of a recovery does", async () => {
  await readOnly(new AbortController(), async () => {
    await using cluster = await openCluster({ cwd });
    const connection = await cluster.machines.connect("mg1", signal);
    const { items } = await loadState(connection, { unlockKeys: [], clock: systemClock }, signal);
    expect(items).toContainEqual(expect.objectContaining({ name: "shop_web" }));
  });
});

it("the check of this host finds the cluster, and no problem", async () => {
  const findings = await checkHost({ cwd });
  expect(findings).toContainEqual(
    expect.objectContaining({ kind: "ok", name: "state", what: expect.stringContaining(".belt: workload") }),
  );
  expect(findings.filter(({ kind }) => kind === "problem")).toEqual([]);
});
