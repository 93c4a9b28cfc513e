/** Ubuntu's versions of restic. BELT_TEST_RESTIC names a folder with real ones, as VERSION/restic; without it, Debian's plays their faults. */
import { execFileSync } from "node:child_process";
import { copyFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { folderOf, must, on } from "../support/database.ts";
import { managersAndWorkers, openRig, type Rig } from "../support/rig.ts";

const real = process.env["BELT_TEST_RESTIC"];
const played = {
  "0.12.1": `[ "$1" != version ] || exec echo restic 0.12.1
[ ! -e /run/format2 ] || { echo 'Fatal: config cannot be loaded: unsupported repository version' >&2; exit 1; }
exec /usr/bin/restic "$@"`,
  "0.16.4": `/usr/bin/restic "$@" 2>/run/said; code=$?
sed 's/"error":{[^}]*}/"error":{}/; s/^{.*"exit_error".*"message":"\\(.*\\)"}$/\\1/' /run/said >&2; exit $code`,
  "Debian's": 'exec /usr/bin/restic "$@"',
};
const file = `${managersAndWorkers(1)}host: { packages: [restic, busybox-static] }\n`;
const obeyingModes = "setpriv --inh-caps -all --bounding-set -dac_override,-dac_read_search";
let rig: Rig;
let repository: string;

/** Gives node1 a version that obeys the modes of files, and notes its exit codes. */
async function use(version: keyof typeof played) {
  await on(
    rig,
    "node1",
    `cat >/opt/restic <<'END'\n#!/bin/sh\n${played[version]}\nEND
cat >/usr/local/bin/restic <<'END'
#!/bin/sh
${obeyingModes} /opt/restic "$@"; code=$?
echo $code >>/run/codes; exit $code
END
chmod +x /opt/restic /usr/local/bin/restic; rm -f /run/codes`,
  );
  if (real && version !== "Debian's")
    await copyFile(path.join(real, version, "restic"), await (await rig.machine("node1")).pathOf("/opt/restic"));
}

async function store(name: string) {
  repository = path.resolve(rig.state, "../..", name);
  await rig.describe(`${file}backup: { to: ./backups, volumes: { to: ./${name}, keep: 1w } }\n`);
}

async function restic(...words: string[]) {
  const env = { ...process.env, RESTIC_PASSWORD: (await rig.belt("volume", "key")).stdout };
  return String(execFileSync("restic", ["--no-cache", "-r", repository, ...words], { env }));
}

beforeAll(async () => {
  rig = await openRig("vol-restic", file);
  await must(rig, "up --yes");
  await on(rig, "mg1", `docker volume create calm; echo 1 >${folderOf("calm")}/file`);
  await on(
    rig,
    "node1",
    `tar -cC /usr bin/busybox | docker import - localhost:1/box; docker volume create spare
docker run -d --network none -v busy:/data -w /data localhost:1/box /bin/busybox sh -c \\
  'while :; do n=$((n + 1)); touch $(seq $n"000" $n"300"); rm -f $((n - 1))???; usleep 5000; done'`,
  );
});
afterAll(() => rig[Symbol.asyncDispose]());

it("makes a repository that the oldest restic of a cluster opens", async () => {
  await Promise.all([use("0.12.1"), store("mixed")]);
  await must(rig, "volume backup");
  expect(JSON.parse(await restic("cat", "config")).version).toBe(1);
  await must(rig, "volume verify --node node1");
});

it.each(Object.keys(played))(
  "%s backs up a volume whose files vanish, but none with an unreadable file",
  async (version) => {
    await use(version);
    let codes = "";
    for (let tries = 0; tries < 5 && !codes.includes("3"); tries += 1) {
      await must(rig, "volume backup busy");
      codes = await on(rig, "node1", "cat /run/codes");
    }
    expect(codes).toContain("3");
    const closed = `'${folderOf("busy")}/x: no such file or directory'`;
    await on(rig, "node1", `echo 1 >${closed}; chmod 0 ${closed}`);
    expect(await on(rig, "node1", `${obeyingModes} cat ${closed} 2>&1 || :`)).toContain("Permission denied");
    const { code, stderr } = await rig.belt("volume", "backup", "busy");
    await on(rig, "node1", `rm ${closed}`);
    expect([code, stderr]).toEqual([1, expect.stringContaining("permission denied")]);
  },
);

it("names a restic that is too old for an existing repository, and lists through another machine", async () => {
  await Promise.all([use("0.12.1"), store("compressed"), on(rig, "node1", "touch /run/format2")]);
  await must(rig, "volume backup calm");
  expect(JSON.parse(await restic("cat", "config")).version).toBe(2);
  expect(await must(rig, "volume backup spare", 1)).toMatch(/restic is too old.*as \/usr\/local\/bin\/restic/s);
  expect(await must(rig, "volume backups")).toContain("calm");
  await on(rig, "node1", "cp /usr/bin/restic /usr/local/bin/restic");
  await must(rig, "volume backup spare");
});

it("neither restores nor removes a backup in a newer format, and goes on backing up", async () => {
  await restic("tag", "--tag", "volume=calm,format=1", "--remove", "format=1", "--add", "format=2");
  expect(await must(rig, "volume backup calm", 3)).toContain("a newer version of beltkit wrote the backup");
  const [newer, known] = JSON.parse(await restic("snapshots", "--json", "--tag", "belt,volume=calm"));
  expect(newer.tags).toContain("format=2");
  expect((await rig.belt("volume", "restore", "calm", "--as", "copy", "--json")).stdout).toContain("state.newer");
  await must(rig, `volume restore calm --as copy --backup ${known.short_id}`);
});
