import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { firstTemplate } from "../src/api/first-template.ts";
import * as beltkit from "../src/index.ts";
import { seal } from "../src/state/seal.ts";
import { cheapPassphrases } from "./support/cheap-passphrases.ts";
import { testDependencies } from "./support/dependencies.ts";
import { aBackup } from "./support/sealed-backup.ts";
import { temporaryFolder } from "./support/temporary.ts";

cheapPassphrases();

it("exports the library by hand-picked names", () => {
  expect(Object.keys(beltkit).sort()).toEqual([
    "BeltError",
    "Secret",
    "agreementTo",
    "backupsIn",
    "balancerKind",
    "checkHost",
    "compressNames",
    "contractVersion",
    "defineDns",
    "defineProvider",
    "diskKind",
    "importCluster",
    "isBeltError",
    "openBackup",
    "openBackupStore",
    "openCluster",
    "openWorkspace",
    "parseRange",
    "parseRanges",
    "readPlan",
    "writePlan",
  ]);
});

it("opens a cluster by a template without writing anything", async () => {
  await using folder = await temporaryFolder();
  await using cluster = await beltkit.openCluster({ template: "ha", cwd: folder.path });
  expect(cluster.spec.machines.filter(({ role }) => role === "manager")).toHaveLength(3);
  const { readdir } = await import("node:fs/promises");
  expect(await readdir(folder.path)).toEqual([]);
});

it("opens what `belt up` would be about, where nothing is named", async () => {
  await using folder = await temporaryFolder();
  await using first = await beltkit.openCluster({ cwd: folder.path });
  expect(first.source).toEqual({ kind: "template", name: await firstTemplate(testDependencies(folder.path)) });
  const file = path.join(folder.path, "cluster.yml");
  await writeFile(file, "version: 1\nname: shop\nprovider: local\ngroups: {}\n");
  await using cluster = await beltkit.openCluster({ cwd: folder.path });
  expect([cluster.name, cluster.source]).toEqual(["shop", { kind: "file", path: file }]);
});

it("says that there is no cluster of a name", async () => {
  await using folder = await temporaryFolder();
  await expect(beltkit.openCluster({ name: "shop", cwd: folder.path })).rejects.toMatchObject({
    code: "usage.no-cluster",
  });
});

it("writes a cluster file for hosts, which then opens", async () => {
  await using folder = await temporaryFolder();
  const workspace = beltkit.openWorkspace({ cwd: folder.path });
  const { text } = await workspace.hostsFile({ name: "shop", hosts: ["mg1=203.0.113.11", "node1=203.0.113.12"] });
  await writeFile(path.join(folder.path, "cluster.yml"), text);
  await using cluster = await beltkit.openCluster({ cwd: folder.path });
  expect(cluster.spec.machines.map(({ name, role }) => `${name} ${role}`)).toEqual(["mg1 manager", "node1 worker"]);
  await expect(workspace.openImages("ssh")).rejects.toThrow("the provider ssh does not build images");
});

it("opens the cluster of a stored backup in an empty folder", async () => {
  await using folder = await temporaryFolder();
  const [here, signal] = [{ cwd: folder.path }, new AbortController().signal];
  const passphrase = new beltkit.Secret("correct horse battery");
  const { place } = beltkit.openBackupStore("backups", here);
  await place.write("shop-20261217T060000Z.age", await seal(JSON.stringify(aBackup()), passphrase), signal);
  const [newest] = await beltkit.backupsIn(place, "shop", signal);
  const backup = await beltkit.openBackup(await place.read(newest.name, signal), { passphrase });
  const name = await beltkit.openWorkspace(here).clusterOfBackup({ backup });
  await using cluster = await beltkit.openCluster({ ...here, name });
  expect([cluster.name, cluster.id]).toEqual(["shop", "abc123"]);
});
