// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of cluster files
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { openNamed } from "../../../src/api/open-cluster.ts";
import type { ClusterSpec } from "../../../src/config/types.ts";
import { generateKeyPair } from "../../../src/ssh/keys.ts";
import type { Bundle } from "../../../src/state/bundle.ts";
import { seal, unseal } from "../../../src/state/seal.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { Secret } from "../../../src/util/secret.ts";
import { readFiles } from "../../promises/stored/files.ts";
import { cheapPassphrases } from "../../support/cheap-passphrases.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { openFakeBucket } from "../../support/fake-bucket.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { runInProcess } from "../../support/world/in-process.ts";
import { worldProvider } from "../../support/world/provider.ts";
import { changeWorld } from "../../support/world/state.ts";

cheapPassphrases();

const passphrase = "a throwaway passphrase";
const { publicKey } = generateKeyPair("ann");
type Values = Readonly<Record<string, string>>;

/** A cluster that was brought up, exported and backed up in one folder, which is then lost. */
async function lost(lines: string, { sets = [] as string[], env = {} as Values, files = {} as Values } = {}) {
  const space = await temporaryFolder();
  const at = (...names: string[]) => path.join(space.path, ...names);
  const clock = new JumpingClock(Date.now());
  const write = async (folder: string, texts: Values) => {
    for (const [name, text] of Object.entries(texts)) {
      await mkdir(path.dirname(at(folder, name)), { recursive: true });
      await writeFile(at(folder, name), text);
    }
  };
  const run = (cwd: string, words: readonly string[], more: Values) =>
    runInProcess(space.path, [...words, "--yes"], {
      clock,
      cwd: at(cwd),
      env: { BELT_PASSPHRASE: passphrase, BELT_HOME: at(cwd, ".belt"), ...more },
    });
  const head = "version: 1\nname: shop\nprovider: world\ngroups: { managers: { role: manager, machines: mg1 } }\n";
  await write("old/project", { ...files, "cluster.yml": `${head}${lines}` });
  await mkdir(at("new"));
  const [backup, exported] = [at("backup.age"), at("export.age")];
  const said: string[] = [];
  const up = ["up", ...sets.flatMap((set) => ["--set", set])];
  for (const words of [up, ["export", exported, "--with-ca"], ["backup", "--to", backup]]) {
    const ended = await run("old/project", words, env);
    expect(ended).toMatchObject({ code: 0, output: ended.output.replace(/^belt: .*/m, "") });
    said.push(ended.output);
  }
  await rm(at("old"), { recursive: true });
  const belt = (words: readonly string[], more: Values = {}) => run("new", words, more);
  const opened = async (file: string): Promise<Bundle> =>
    JSON.parse(await unseal(await readFile(file, "utf8"), new Secret(passphrase)));
  return {
    at,
    backup,
    exported,
    said: { export: said[1], backup: said[2] },
    belt,
    write,
    opened,
    succeeds: async (words: readonly string[], more: Values = {}) => {
      const { code, output } = await belt(words, more);
      expect([code, output]).toEqual([0, output]);
      return output;
    },
    rewrite: async (file: string, change: (bundle: Bundle) => object) =>
      writeFile(file, await seal(JSON.stringify(change(await opened(file))), new Secret(passphrase))),
    destroy: () => changeWorld(space.path, () => ({ machines: {}, swarms: {} })),
    spec: async (name = "shop", more: Values = {}) => {
      const providers = { world: async () => worldProvider(space.path, {}, { now: () => clock.now() }) };
      const deps = testDependencies(at("new"), { env: more, providers });
      await using cluster = await openNamed({ path: at("new", ".belt") }, name, deps);
      return cluster.spec;
    },
    [Symbol.asyncDispose]: () => space[Symbol.asyncDispose](),
  };
}

const plain = 'engine: { install: never, api: "off" }\n';

describe("a cluster file with every kind of value and file", () => {
  const lines = `${plain}swarm: { taskHistory: \${FROM_SET}, snapshotInterval: \${WITH_DEFAULT:-5000} }
ssh: { authorizedKeys: ["\${SSH_KEY}"] }
host: { files: [{ path: /etc/motd, from: ../motd }, { path: /etc/ca.pem, from: keys/ca.pem }] }
`;
  const given = {
    sets: ["FROM_SET=7", "limits.maxMachines=${NAMED_BY_SET}", "ssh.authorizedKeys.1=~/old/bob.pub"],
    env: { WITH_DEFAULT: "7000", NAMED_BY_SET: "17", SSH_KEY: publicKey },
    // One is outside the project, and one has the name of a file of belt's own.
    files: { "../bob.pub": generateKeyPair("bob").publicKey, "../motd": "welcome\n", "keys/ca.pem": "our own\n" },
  };

  it.each(["import", "restore"])("means the same after %s, also to up and scale", async (command) => {
    await using shop = await lost(lines, given);
    if (command === "restore") shop.destroy();
    const said = [shop.said.export, shop.said.backup, await shop.succeeds(["backup", "verify", shop.backup])];
    said.push(await shop.succeeds([command, command === "import" ? shop.exported : shop.backup]));
    expect(said.join()).not.toContain("not included");
    expect(await shop.spec()).toMatchObject({
      swarm: { taskHistory: 7, snapshotInterval: 7000 },
      limits: { maxMachines: 17 },
      ssh: { authorizedKeys: [publicKey, "operators/1.pub"] },
    });
    expect(filesIn(await shop.spec())).toEqual(["our own\n", "welcome\n"]);
    expect(await shop.succeeds(["up"])).toContain("Nothing changed");
    await shop.succeeds(["scale", "managers=3"]);
  });
});

function filesIn({ host }: ClusterSpec): readonly string[] | undefined {
  return host?.files.map(({ content }) => content.reveal());
}

it("a copy gets its own name although --set gave the original's, and keeps the values of its restore", async () => {
  await using shop = await lost(`${plain}swarm: { taskHistory: \${KEPT} }\n`, { sets: ["name=shop", "KEPT=7"] });
  shop.destroy();
  await shop.succeeds(["restore", shop.backup, "--as", "drill", "--set", "KEPT=9"]);
  expect(await shop.spec("drill")).toMatchObject({ name: "drill", swarm: { taskHistory: 9 } });
});

describe("a credential of the cluster file", () => {
  const lines = `${plain}host: { files: [{ path: /etc/app.conf, content: "\${APP_TOKEN}" }] }\n`;
  const allowing = "host.files.0.content=${APP_TOKEN}";
  const given = { sets: [allowing], env: { APP_TOKEN: "the-token-of-the-app" } };

  it("comes back from a backup, and is neither printed nor stored", async () => {
    await using shop = await lost(lines, given);
    shop.destroy();
    await shop.succeeds(["backup", "verify", shop.backup]);
    const output = await shop.succeeds(["restore", shop.backup]);
    expect(`${output}${JSON.stringify(readFiles(shop.at("new")))}`).not.toContain(given.env.APP_TOKEN);
    expect((await shop.belt(["up"], given.env)).output).toContain("which you must allow explicitly");
    expect(output).toContain(`belt up --set '${allowing}'`);
    expect(await shop.succeeds(["up", "--set", allowing], given.env)).toContain("Nothing changed");
  });

  it("is not in an export, which says so, is imported and read without it, and changed with it", async () => {
    await using shop = await lost(lines, given);
    expect(JSON.stringify(await shop.opened(shop.exported))).not.toContain(given.env.APP_TOKEN);
    for (const output of [shop.said.export, await shop.succeeds(["import", shop.exported])]) {
      expect(output).toContain("the value of APP_TOKEN is not included");
      expect(output).toContain(`--set '${allowing}'`);
    }
    expect(await shop.succeeds(["ls"])).toContain("mg1");
    expect(await shop.succeeds(["up", "--set", allowing], given.env)).toContain("Nothing changed");
  });

  it("is not in a backup if it is a cloud's: verify and restore refuse alike, and take it with --set", async () => {
    await using shop = await lost(lines, { ...given, env: { ...given.env, HCLOUD_TOKEN: given.env.APP_TOKEN } });
    expect(JSON.stringify(await shop.opened(shop.backup))).not.toContain(given.env.APP_TOKEN);
    expect(shop.said.backup).toContain("the value of APP_TOKEN is not included");
    shop.destroy();
    for (const env of [{}, given.env]) {
      const refused = await shop.belt(["backup", "verify", shop.backup], env);
      expect(refused).toEqual({ code: 2, output: expect.stringContaining(`--set '${allowing}'`) });
      expect(await shop.belt(["restore", shop.backup], env)).toEqual(refused);
    }
    expect(readFiles(shop.at("new"))).toEqual({});
    await shop.succeeds(["backup", "verify", shop.backup, "--set", allowing], given.env);
    await shop.succeeds(["restore", shop.backup, "--set", allowing], given.env);
    expect(await shop.succeeds(["up"], given.env)).toContain("Nothing changed");
  });

  it("is not allowed by an export that claims to have its value", async () => {
    await using shop = await lost(lines, given);
    await shop.rewrite(shop.exported, (bundle) => ({
      ...bundle,
      given: { sets: [], env: { APP_TOKEN: "" }, hidden: [] },
    }));
    await shop.succeeds(["import", shop.exported]);
    await shop.belt(["up"], given.env);
    expect(await shop.belt(["up"], given.env)).toMatchObject({
      code: 2,
      output: expect.stringContaining("must allow"),
    });
  });
});

describe("a file that the bundle lacks, as those of 0.2.0 do,", () => {
  const lines = `${plain}host: { files: [{ path: /etc/motd, from: etc/motd }] }\n`;
  const files = { "etc/motd": "welcome\n" };
  const without = ({ files: _, ...bundle }: Bundle) => bundle;

  it("fails verify and restore alike, until it is in the working folder", async () => {
    await using shop = await lost(lines, { files });
    await shop.rewrite(shop.backup, without);
    shop.destroy();
    const refused = await shop.belt(["backup", "verify", shop.backup]);
    expect(refused).toEqual({ code: 2, output: expect.stringContaining("etc/motd is not included") });
    expect(await shop.belt(["restore", shop.backup])).toEqual(refused);
    await shop.write("new", files);
    expect(await shop.succeeds(["backup", "verify", shop.backup])).toContain("etc/motd is not included");
    await shop.succeeds(["restore", shop.backup]);
    expect(filesIn(await shop.spec())).toEqual(["welcome\n"]);
  });

  it("is named by the import, with its place", async () => {
    await using shop = await lost(lines, { files });
    await shop.rewrite(shop.exported, without);
    expect(await shop.succeeds(["import", shop.exported])).toContain(
      `copy it to ${shop.at("new/.belt/shop/etc/motd")}`,
    );
    expect(await shop.succeeds(["ls"])).toContain("mg1");
    await shop.write("new/.belt/shop", files);
    expect(await shop.succeeds(["up"])).toContain("Nothing changed");
  });
});

it("a provider at a path is named by the backup and by verify, and found from the working folder", async () => {
  await using shop = await lost(`${plain}providers: { mine: ./mine.js }\n`, { files: { "mine.js": "" } });
  expect(shop.said.backup).toContain("./mine.js is not included");
  shop.destroy();
  expect(await shop.succeeds(["backup", "verify", shop.backup])).toContain("./mine.js is not included");
  await shop.succeeds(["restore", shop.backup]);
  expect((await shop.spec()).providerPaths).toEqual({ mine: shop.at("new/mine.js") });
});

it("the key of an SFTP store is named by the backup and by verify", async () => {
  const hostKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
  await using shop = await lost(
    `${plain}backup: { to: ./b, volumes: { to: "sftp://me@localhost/v", hostKey: ${hostKey} } }\n`,
  );
  shop.destroy();
  for (const said of [shop.said.backup, await shop.succeeds(["backup", "verify", shop.backup])])
    expect(said).toContain("BELT_SFTP_KEY is not included");
});

it("import takes a backup for recipients from a file, a folder and a bucket, and an export of any name", async () => {
  const identity = await generateX25519Identity();
  await using shop = await lost(`${plain}backup: { to: all, recipients: [${await identityToRecipient(identity)}] }\n`);
  await using bucket = await openFakeBucket("backups", "AKTEST");
  const [newest, sealed] = ["all/shop-20260102T000000Z.age", await readFile(shop.backup, "utf8")];
  bucket.objects.set(newest, sealed);
  const keys = { key: identity, other: await generateX25519Identity() };
  const older = { "all/shop-20260101T000000Z.age": "damaged", "shop.belt": await readFile(shop.exported, "utf8") };
  await shop.write("new", { ...keys, ...older, [newest]: sealed });
  const refusal = (text: string) => ({ code: 2, output: expect.stringContaining(text) });
  for (const command of ["import", "restore"])
    expect(await shop.belt([command, "all"], { BELT_PASSPHRASE: undefined })).toEqual(refusal("Add --identity FILE"));
  expect(await shop.belt(["import", "all", "--identity", "other"])).toEqual(refusal("not encrypted for this identity"));
  expect(await shop.belt(["import", "."])).toEqual(refusal("there are no backups"));
  expect(await shop.succeeds(["import", "all", "--identity", "key", "--dry-run"])).toContain(path.basename(newest));
  vi.stubEnv("AWS_ACCESS_KEY_ID", "AKTEST");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "top-secret");
  onTestFinished(() => void vi.unstubAllEnvs());
  const env = { AWS_ENDPOINT_URL_S3: bucket.url, BELT_HOME: shop.at("new/.belt") };
  for (const source of [newest, "all", "s3://backups/all", `s3://backups/${newest}`]) {
    const words = ["import", source, "--identity", "key"];
    const { output } = await runInProcess(shop.at(), words, { clock: systemClock, cwd: shop.at("new"), env });
    expect(output).toContain("Imported cluster shop");
    expect(await shop.succeeds(["up"])).toContain("Nothing changed");
    await rm(env.BELT_HOME, { recursive: true });
  }
  await shop.succeeds(["import", "shop.belt"]);
});
