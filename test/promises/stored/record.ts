import { mkdir, readdir, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { markerFile } from "../../../src/providers/ssh/marker.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { openGivenHosts } from "../../support/given-hosts.ts";
import { openLocalRoot } from "../../support/local.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { type CloudFixture, type CloudRig, openCloudRig } from "./cloud-rig.ts";
import { fakeClouds } from "./fake-clouds.ts";
import { type Files, type Fixture, readFiles, readNamed, writeFiles } from "./files.ts";
import { type Belt, listed, loadProgram, mustSucceed, type Program, run, type Setting } from "./program.ts";
import { recordRotations } from "./record-rotations.ts";

/** A cluster of the local provider, with that provider's records. */
export interface LocalFixture extends Fixture {
  readonly records: Files;
}

/** A cluster of adopted hosts, with the marker on each by its name. */
export interface SshFixture extends Fixture {
  readonly markers: Readonly<Record<string, string>>;
}

/**
 * Lets a release store everything that it can, for each of its providers, and saves that as fixtures. It needs root: `local` and
 * `ssh` get real machines.
 *
 * @param checkout the release, installed.
 */
export async function recordStored(checkout: string, outFolder: string): Promise<void> {
  const program = await loadProgram(checkout);
  await weakenPassphrases(checkout);
  await mkdir(outFolder, { recursive: true });
  const keep = (name: string, fixture: Fixture): Promise<void> =>
    writeFile(path.join(outFolder, `${name}.json`), `${JSON.stringify(fixture, undefined, 1)}\n`);
  for (const provider of Object.keys(fakeClouds).filter((name) => name in program.providers)) {
    await using rig = await openCloudRig(program, provider);
    const cluster = await recordCloud(rig, provider);
    await keep(provider, cluster);
    if (await knows(rig.beltWith(), "rollout resume"))
      await keep(`${provider}-rollout`, { ...(await recordRollout(rig)), listed: cluster.listed });
  }
  await using rig = await openCloudRig(program, "hetzner");
  if (await knows(rig.beltWith(), "stack deploy")) await keep("swarm", await recordSwarm(rig));
  if (await knows(rig.beltWith(), "rotate"))
    for (const [name, fixture] of Object.entries(await recordRotations(program))) await keep(name, fixture);
  await keep("trusted-providers", await recordTrust(program));
  await keep("local", await recordLocal(program));
  await keep("ssh", await recordSsh(program));
}

/** Otherwise each bundle would cost the tests a second to open. The work factor is in the file, and changes nothing else of it. */
async function weakenPassphrases(checkout: string): Promise<void> {
  const library = createRequire(path.resolve(checkout, "package.json")).resolve("age-encryption");
  const { Encrypter }: typeof import("age-encryption") = await import(pathToFileURL(library).href);
  const { setPassphrase } = Encrypter.prototype;
  Encrypter.prototype.setPassphrase = function (passphrase) {
    setPassphrase.call(this, passphrase);
    this.setScryptWorkFactor(2);
  };
}

/** Whether the release has a command, or an option of it. */
async function knows(belt: Belt, command: string, option = `belt ${command}`): Promise<boolean> {
  return (await belt(...command.split(" "), "--help").catch(() => "")).includes(option);
}

/** A file that leaves all of the provider's options to their defaults. OpenStack has no default image. */
function cloudFile(provider: string, workers: string, more = ""): string {
  const options = provider === "openstack" ? "openstack: { image: debian-13 }\n" : "";
  return `version: 1
name: shop
provider: ${provider}
firewall: { operators: [203.0.113.7/32] }
${options}${more}groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: "${workers}" }
`;
}

async function recordCloud(rig: CloudRig, provider: string): Promise<CloudFixture> {
  const belt = rig.beltWith();
  const describe = (name: string, text: string): Promise<void> => writeFile(path.join(rig.project, name), text);
  // The manager gets the first address, as in a restore: simulated hosts cannot move a swarm to another one.
  await describe("cluster.yml", cloudFile(provider, "node1").replace(/^ {2}workers:.*\n/m, ""));
  await belt("up", "--yes");
  await describe("cluster.yml", cloudFile(provider, "node1"));
  await belt("up", "--yes");
  if (await knows(belt, "access add")) await belt("access", "add", "anna", "anna.age", "--yes");
  await belt("export", "shop.age", ...((await knows(belt, "export", "--with-ca")) ? ["--with-ca"] : []));
  if (await knows(belt, "backup verify")) await belt("backup", "--to", "backups", "--yes");
  if (await knows(belt, "plan", "--out")) {
    const planned = cloudFile(provider, "node[1:2]", "engine: { daemon: { debug: true } }\n");
    await Promise.all([describe("cluster.yml", planned), describe("planned.yml", planned)]);
    await belt("plan", "--out", "plan.json");
    await describe("cluster.yml", cloudFile(provider, "node1"));
  }
  await rig.settle();
  return { listed: await listed(belt), ...rig.save() };
}

/** What belt keeps in the swarm: the published file, the watchers' state, two revisions of a stack, and labels of services and nodes. */
async function recordSwarm(rig: CloudRig): Promise<CloudFixture> {
  const belt = rig.beltWith();
  const write = (name: string, text: string): Promise<void> => writeFile(path.join(rig.project, name), text);
  await write("cluster.yml", cloudFile("hetzner", "node[1:2]", "watch: {}\n"));
  await belt("up", "--yes");
  for (const tag of [1, 2]) {
    await write("stack.yml", `services:\n  web: { image: "localhost:1/web:${tag}", deploy: { replicas: 3 } }\n`);
    await belt("stack", "deploy", "-c", "stack.yml", "--resolve-image", "never", "shop");
  }
  await belt("evacuate", "node2", "--yes");
  await belt("swarm", "activate", "node2");
  await belt("stop", "node2", "--yes");
  await belt("watch", "pause");
  await rig.settle();
  return { listed: await listed(belt), ...rig.save() };
}

/** An upgrade of all engines, as if belt was killed when the first one is installed. */
async function recordRollout(rig: CloudRig): Promise<Omit<CloudFixture, "listed">> {
  let killed: Omit<CloudFixture, "listed"> | undefined;
  rig.watch(() => {
    if (rig.world().ledger.some((entry) => entry.startsWith("install "))) killed ??= rig.save();
  });
  await rig.beltWith()("upgrade", "engine", "--yes");
  if (!killed) throw new Error("the upgrade installed no engine");
  const files = Object.entries(killed.files).filter(([name]) => name === "cluster.yml" || name.startsWith(".belt/"));
  return { ...killed, files: Object.fromEntries(files) };
}

/** A project on this host, in real time. */
async function openProject(program: Program, env: Setting["env"], texts: Readonly<Record<string, string>>) {
  const folder = await temporaryFolder();
  writeFiles(
    folder.path,
    Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, { mode: "644", text }])),
  );
  const setting = { cwd: folder.path, clock: systemClock, env };
  const parts = await program.realParts(setting);
  const belt = mustSucceed((words) => run(program, { ...setting, parts }, words));
  return {
    belt,
    stored: (): Omit<Fixture, "listed"> => ({ atMs: Date.now(), files: readFiles(folder.path) }),
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

/** A provider that has no machines. */
function emptyProvider(name: string): string {
  return `export default {
  contract: 1, name: "${name}", title: "Nothing", hostKeys: "each", firewall: "none",
  pace: { pollMs: 1000, batch: 1, parallel: 1 }, options: { type: "object" },
  describe: () => ({ image: "", region: "", defaultSize: "" }),
  open: async () => ({
    name: "${name}", check: async () => [], list: async () => [], create: async () => [], remove: async () => [],
    [Symbol.asyncDispose]: async () => {},
  }),
};
`;
}

async function recordTrust(program: Program): Promise<Fixture> {
  const texts = {
    "single/provider.mjs": emptyProvider("single"),
    "package/index.js": emptyProvider("package"),
    "package/package.json": '{ "type": "module", "main": "index.js" }\n',
    "cluster.yml": `version: 1
name: shop
provider: single
providers: { single: ./single/provider.mjs, package: ./package }
groups:
  first: { role: bare, machines: box1 }
  second: { role: bare, machines: box2, provider: package }
`,
  };
  await using project = await openProject(program, {}, texts);
  await project.belt("plan", "--trust-provider", "single", "--trust-provider", "package");
  return { ...project.stored(), listed: [] };
}

async function recordLocal(program: Program): Promise<LocalFixture> {
  await using root = await openLocalRoot();
  const file = "version: 1\nname: shop\nprovider: local\ngroups:\n  managers: { role: manager, machines: mg1 }\n";
  await using project = await openProject(
    program,
    { PATH: process.env["PATH"], BELT_LOCAL_ROOT: root.path },
    { "cluster.yml": file },
  );
  await project.belt("up", "--yes");
  await project.belt("export", "shop.age");
  const [id = ""] = await readdir(path.join(root.path, "clusters"));
  const names = [`clusters/${id}/cluster.json`, `clusters/${id}/machines/mg1/machine.json`];
  const images = (await readdir(path.join(root.path, "images"))).filter((name) => name.startsWith("debian-13"));
  const records = readNamed(root.path, [...names, ...images.map((name) => `images/${name}/image.json`)]);
  const fixture = { listed: await listed(project.belt), ...project.stored(), records };
  await project.belt("down", "shop", "--yes");
  return fixture;
}

async function recordSsh(program: Program): Promise<SshFixture> {
  await using given = await openGivenHosts(["box1", "box2"], "debian-13", { isUniform: true });
  const hosts = given.machines.map(({ name, privateAddress }) => `      ${name}: { address: ${privateAddress} }\n`);
  const file = `version: 1\nname: shop\nprovider: ssh\nssh: { user: root }\ngroups:\n  hosts:\n    role: bare\n    hosts:\n${hosts.join("")}`;
  await using project = await openProject(program, given.own.env, { "cluster.yml": file });
  await project.belt("up", "--yes");
  await project.belt("export", "shop.age");
  const markers = given.machines.map(async (host) => [host.name, await given.run(host, "cat", markerFile)] as const);
  return {
    listed: await listed(project.belt),
    ...project.stored(),
    markers: Object.fromEntries(await Promise.all(markers)),
  };
}
