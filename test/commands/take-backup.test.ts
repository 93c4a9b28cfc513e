import path from "node:path";
import { expect, it } from "vitest";
import { openBackup } from "../../src/ops/backup/open-backup.ts";
import { clusterFolder } from "../../src/state/home/home.ts";
import { openJournal } from "../../src/state/journal/journal.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { Secret } from "../../src/util/secret.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";
import { memoryStore } from "../support/memory-store.ts";
import { memoryPlace } from "../support/sealed-backup.ts";

cheapPassphrases();

const signal = new AbortController().signal;

it("has the machines that exist, also one that the journal does not know", async () => {
  const store = memoryStore();
  await using world = await openInWorld(groupsOf("mg1", "node[1:2]"), {}, store);
  await world.up();
  const { journal } = clusterFolder({ path: path.join(world.folder, ".belt") }, "sweep");
  await (await openJournal(store.journal(journal), systemClock)).around("remove", "node2", async () => {});
  const place = memoryPlace();
  const passphrase = new Secret("hunter2 hunter2");
  const options = { place, readers: { passphrase }, acceptPause: true };
  await world.with((cluster) => cluster.backups.take(options, signal));
  const [sealed = ""] = place.files.values();
  expect((await openBackup(sealed, { passphrase })).made).toEqual(["mg1", "node1", "node2"]);
});
