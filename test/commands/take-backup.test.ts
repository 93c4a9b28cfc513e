import path from "node:path";
import { armor, generateHybridIdentity, generateX25519Identity, identityToRecipient } from "age-encryption";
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

it.for([
  ["classic", [generateX25519Identity], ["X25519", "X25519"]],
  ["post-quantum", [generateHybridIdentity], ["mlkem768x25519", "mlkem768x25519"]],
  ["mixed", [generateX25519Identity, generateHybridIdentity], ["X25519", "X25519", "mlkem768x25519"]],
])("opens for each of %s recipients, and has no weaker key than theirs", async ([_, makers, kinds]) => {
  await using world = await openInWorld(groupsOf("mg1", "node1"));
  await world.up();
  const identities = await Promise.all(makers.map((make) => make()));
  const readers = { recipients: await Promise.all(identities.map(identityToRecipient)) };
  const place = memoryPlace();
  await world.with((cluster) => cluster.backups.take({ place, readers, acceptPause: true }, signal));
  const [sealed] = place.files.values();
  for (const identity of identities)
    expect((await openBackup(sealed, { identity: new Secret(identity) })).made).toEqual(["mg1", "node1"]);
  const [header] = Buffer.from(armor.decode(sealed)).toString("latin1").split("\n---");
  expect(header.match(/(?<=^-> )\S+/gm)).toEqual(kinds);
});
