import { backupsIn, openBackup, openBackupStore, openCluster, openWorkspace, Secret } from "beltkit";

const signal = AbortSignal.timeout(1_800_000);
const { place } = openBackupStore("backups");
const [newest] = await backupsIn(place, "shop", signal);
if (!newest) throw new Error("there is no backup");
const passphrase = new Secret(process.env["BELT_PASSPHRASE"] ?? "");
const backup = await openBackup(await place.read(newest.name, signal), { passphrase });
await using cluster = await openCluster({ name: await openWorkspace().clusterOfBackup({ backup }) });
await cluster.backups.restore(backup, { verifyMs: 120_000, steadyMs: 1000, again: "node restore.mjs" }, signal);
