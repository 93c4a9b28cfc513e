import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { beforeEach, expect, it } from "vitest";
import { makeProof } from "../../src/core/hosts/host-proof.ts";
import { createAuthority } from "../../src/pki/create-authority.ts";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { worldProvider } from "../support/world/provider.ts";
import { readWorld } from "../support/world/state.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

cheapPassphrases();
let root: string;
let clock: JumpingClock;
/** What the last command did: its logins and commands, as `verified NAME …` or `unverified NAME …`. */
let sent: string[];

/** Like a cloud, it does not know the host keys of its machines. */
async function world() {
  const plugin = worldProvider(root, {}, { now: () => clock.now() });
  const open = async (context) => {
    const provider = await plugin.open(context);
    const list = async (...words) => (await provider.list(...words)).map((one) => ({ ...one, hostKey: undefined }));
    return { ...provider, list };
  };
  return { ...plugin, open };
}

const link = (connect) => async (target) => {
  const connection = await connect(target);
  const who = `${target.isUnverified ? "unverified" : "verified"} ${target.name}`;
  sent.push(`${who} login`);
  const exec = async (argv, options) => {
    sent.push(`${who} ${/^# beltkit: (.*)/.exec(options.stdin)?.[1]}`);
    return argv.at(-1) === "true" ? { code: 0, stdout: "", stderr: "" } : await connection.exec(argv, options);
  };
  return { ...connection, exec };
};

function run(who: string, line: string) {
  sent = [];
  const env = { BELT_PASSPHRASE: "correct horse battery staple" };
  return runInProcess(root, line.split(" "), { clock, env, link, providers: { world }, cwd: path.join(root, who) });
}

async function belt(who: string, line: string): Promise<string> {
  const { code, output } = await run(who, line);
  expect(code, output).toBe(0);
  return output;
}

async function commit(workers: string, bare: string, manager = "mg1"): Promise<void> {
  const head = "version: 1\nname: shop\nprovider: world\nengine: { install: never }\n";
  const text = `${head}${groupsOf(manager, workers)}  edge: { role: bare, machines: "${bare}" }\n`;
  for (const who of ["admin", "runner"]) await writeFile(path.join(root, who, "cluster.yml"), text);
}

async function replaceNode2(): Promise<void> {
  await commit("node1", "edge1");
  await belt("admin", "up --yes --allow-remove");
  await commit("node[1:2]", "edge1");
  await belt("admin", "up --yes");
}

const hostOf = (name: string) => readWorld(root).machines[name];
const pinsFile = () => path.join(root, "runner/.belt/shop/known_hosts");
const pins = () => readFile(pinsFile(), "utf8");
const answerAs = (name: string, hostKey: string, proof: string) =>
  changeMachine(root, name, ({ machine }) => ({ machine: { ...machine, hostKey }, proof }));

beforeEach(async () => {
  const folder = await temporaryFolder();
  [root, clock] = [folder.path, new JumpingClock(Date.now())];
  for (const who of ["admin", "runner"]) await mkdir(path.join(root, who, ".belt"), { recursive: true });
  await commit("node[1:2]", "edge1");
  await belt("admin", "up --yes");
  await belt("admin", "export ../shop.age");
  await belt("runner", "import ../shop.age");
  return () => folder[Symbol.asyncDispose]();
}, 60_000);

it.each(["with ids", "by name only, as releases made them"])(
  "an export with pins %s works after all nodes were replaced and machines added",
  async (kind) => {
    if (kind !== "with ids") await writeFile(pinsFile(), (await pins()).replace(/ machine=.*/g, ""));
    for (const [workers, manager] of [
      ["node9", "mg9"],
      ["node[1:3]", "mg1"],
    ]) {
      await commit(workers, "edge[1:2]", manager);
      await belt("admin", "up --yes --allow-remove");
    }
    const before = await pins();
    await belt("runner", "up --dry-run");
    expect(await pins()).toBe(before);
    expect(await belt("runner", "plan")).toContain("No changes");
    await belt("runner", "stack ls");
    await belt("runner", "ssh edge2 -- true");
    expect(await belt("runner", "up --yes")).toContain("Nothing changed");
    await belt("runner", "up --yes");
    expect(sent.join()).not.toContain("unverified");
  },
);

it("follows the file of the repository before its first up, not the one in the export", async () => {
  await commit("node9", "edge1", "mg9");
  await belt("admin", "up --yes --allow-remove");
  await belt("runner", "stack ls");
  expect(await belt("runner", "ls")).not.toContain("mg1");
});

it("pins a new machine for plain ssh", async () => {
  await replaceNode2();
  await belt("runner", "ssh-config");
  expect(await pins()).toContain(hostOf("node2").machine.hostKey.split(" ")[1]);
});

it("gives machines of an older belt their proofs with the next up, as the hint says, and only once", async () => {
  await commit("node[1:3]", "edge[1:2]");
  await belt("admin", "up --yes");
  for (const name of ["node3", "edge2"]) changeMachine(root, name, () => ({ proof: undefined }));
  expect((await run("runner", "ssh node3 -- true")).code).toBe(255);
  expect(await belt("admin", "up --yes")).toContain("Nothing changed");
  for (const name of ["node3", "edge2"]) await belt("runner", `ssh ${name} -- true`);
  await belt("admin", "up --yes");
  expect(sent.filter((line) => /store the proof|(mg|node)\d read the proof/.test(line))).toEqual([]);
});

it("asks an impostor for the proof and nothing else, and pins nothing", async () => {
  const [former, worker] = [hostOf("node2"), hostOf("node1")];
  await replaceNode2();
  const { machine, proof } = hostOf("node2");
  const hostKey = generateKeyPair("").publicKey;
  const foreign = createAuthority({ commonName: "belt shop", clock });
  const forged = makeProof(foreign, machine, { id: machine.id, hostKey, sinceMs: 0 });
  const impostors = {
    "no proof": [hostKey, ""],
    nonsense: [hostKey, "a.b.c"],
    "a copy of the true proof": [hostKey, proof],
    "an edited proof": [hostKey, `${forged.split(".")[0]}.${proof.split(".")[1]}`],
    "another CA": [hostKey, forged],
    "another worker's key and proof": [worker.machine.hostKey, worker.proof],
    "the predecessor's key and proof": [former.machine.hostKey, former.proof],
  };
  const before = await pins();
  for (const [what, [key, shown]] of Object.entries(impostors)) {
    answerAs("node2", key, shown);
    expect((await run("runner", "ssh node2 -- true")).code, what).toBe(255);
    expect(sent, what).toEqual(["unverified node2 login", "unverified node2 read the proof of its host key"]);
    expect(await pins(), what).toBe(before);
  }
});

it("does not log in to a stranger in the place of a machine whose id is pinned", async () => {
  answerAs("node1", generateKeyPair("").publicKey, hostOf("node1").proof);
  expect((await run("runner", "ssh node1 -- true")).code).toBe(255);
  expect(sent).toEqual([]);
});
