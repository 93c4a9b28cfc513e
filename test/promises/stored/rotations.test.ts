import { readFileSync } from "node:fs";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { authorityFile } from "../../../src/core/hosts/steps/paths.ts";
import { parseBundle } from "../../../src/state/bundle.ts";
import { historyIn, readRotations } from "../../../src/state/keys/rotations.ts";
import { unseal } from "../../../src/state/seal.ts";
import { Secret } from "../../../src/util/secret.ts";
import { pemBlocks } from "../../../src/util/text/pem.ts";
import type { World } from "../../support/world/state.ts";
import { fixtures } from "./files.ts";
import { type Belt, listed, passphrase } from "./program.ts";
import type { RotationFixture } from "./record-rotations.ts";
import { today } from "./today.ts";
import { openWorldRig } from "./world-rig.ts";

const keys = ".belt/shop/keys";
const keyIn = (folder: string, name: string) => readFileSync(path.join(folder, keys, name), "utf8");
const recorded = ({ files }: RotationFixture, name: string) => files[`${keys}/${name}`].text;
const backupOf = ({ files }: RotationFixture) => Object.keys(files).find((name) => name.startsWith("backups/"));
const swarmOf = ({ swarms }: World) => Object.values(swarms)[0];
const rotationsIn = (folder: string) => readRotations({ keys: path.join(folder, keys) });

/** Both machines accept the folder's keys and no others, nothing is left to do, and backups of volumes keep their key. */
async function expectSettled(belt: Belt, folder: string, { machines }: World, { volumeKey }: RotationFixture) {
  const own = [[keyIn(folder, "ssh.pub").trim()], keyIn(folder, "ca.pem")];
  const theirs = Object.values(machines).map(({ authorizedKeys, files }) => [
    authorizedKeys,
    atob(files[authorityFile]),
  ]);
  expect(theirs).toEqual([own, own]);
  const { pending, underWay } = await rotationsIn(folder);
  expect([pending, underWay]).toEqual([{}, {}]);
  expect(JSON.parse(await belt("plan", "--json")).changes).toEqual([]);
  expect(await belt("volume", "key")).toBe(volumeKey);
}

describe.each(fixtures<RotationFixture>("rotation-done"))(
  "a cluster whose keys %s has replaced",
  (release, fixture) => {
    const { history } = JSON.parse(recorded(fixture, "rotations.json"));

    it.each(["shop.age", backupOf(fixture)])("has lost nothing of %s", async (name) => {
      const text = await unseal(fixture.files[name].text, new Secret(passphrase));
      const { version, ...content } = JSON.parse(text);
      if (release === "9cd58e40") expect(version).toBe(4);
      expect(parseBundle(text)).toMatchObject({ ...content, rotations: { history } });
    });

    it("knows its rotations from the folder and from the swarm, and is rotated again", async () => {
      await using rig = await openWorldRig(today, fixture);
      expect((await rotationsIn(rig.project)).history).toMatchObject(history);
      expect(historyIn(swarmOf(fixture.world).labels)).toMatchObject(history);
      expect(JSON.parse(await rig.belt("keys", "--json")).keys).toMatchObject(fixture.keys);
      await rig.wait(60_000);
      await rig.belt("rotate", "--all", "--now", "--yes");
      expect((await rotationsIn(rig.project)).history.ssh.replaced).toEqual([
        ...history.ssh.replaced,
        expect.any(String),
      ]);
      await expectSettled(rig.belt, rig.project, rig.world(), fixture);
    });

    it("is imported with its former keys", async () => {
      await using rig = await openWorldRig(today, fixture);
      await rig.elsewhere("import", path.join(rig.project, "shop.age"));
      expect(await listed(rig.elsewhere)).toMatchObject(fixture.listed);
      expect((await rotationsIn(rig.other)).history).toMatchObject(history);
      await expectSettled(rig.elsewhere, rig.other, rig.world(), fixture);
    });

    it("comes back from its backup after the loss of all machines and of its folder", async () => {
      await using rig = await openWorldRig(today, {
        ...fixture,
        world: { ...fixture.world, machines: {}, swarms: {} },
      });
      const backup = path.join(rig.project, backupOf(fixture));
      await rig.elsewhere("backup", "verify", backup);
      await rig.elsewhere("restore", backup, "--yes");
      expect(rig.world().machines.node1.swarmId).toBe(fixture.world.machines.node1.swarmId);
      expect(keyIn(rig.other, "ssh")).toBe(recorded(fixture, "ssh"));
      await expectSettled(rig.elsewhere, rig.other, rig.world(), fixture);
    });
  },
);

describe.each([
  { during: "ssh", made: { ssh: "ssh-next" } },
  { during: "ca", made: { ssh: "ssh", "ca.pem": "ca.pem" } },
])("a rotation of all keys that was killed during $during", ({ during, made }) => {
  it.each(fixtures<RotationFixture>(`rotation-killed-${during}`))(
    "is finished with the keys that %s had made",
    async (_, fixture) => {
      await using rig = await openWorldRig(today, fixture);
      await rig.wait(600_000); // until the lock in the swarm has expired
      expect((await rig.run(["status"])).stderr).toContain("belt rotate --all --now");
      await rig.belt("rotate", "--all", during === "ssh" ? "--now" : "--revoke-now", "--yes");
      for (const [name, then] of Object.entries(made)) expect(keyIn(rig.project, name)).toBe(recorded(fixture, then));
      for (const key of ["root", "tokens", "unlockKey"])
        expect(swarmOf(rig.world())[key]).not.toEqual(swarmOf(fixture.world)[key]);
      await expectSettled(rig.belt, rig.project, rig.world(), fixture);
    },
  );
});

describe.each(fixtures<RotationFixture>("rotation-pending"))(
  "a rotation that %s left with two CAs and a machine off",
  (_, fixture) => {
    it.each(["its folder", "its export"])("is finished from %s", async (from) => {
      await using rig = await openWorldRig(today, fixture);
      const [belt, folder] = from === "its folder" ? [rig.belt, rig.project] : [rig.elsewhere, rig.other];
      if (from === "its export") await belt("import", path.join(rig.project, "shop.age"));
      expect(await belt("keys", "--json")).toContain("belt start node1");
      await rig.wait(60_000);
      await belt("start", "node1");
      await belt("rotate", "ca", "--finish", "--yes");
      expect(pemBlocks(keyIn(folder, "ca.pem"))).toEqual([pemBlocks(recorded(fixture, "ca.pem"))[1]]);
      await expectSettled(belt, folder, rig.world(), fixture);
    });
  },
);
