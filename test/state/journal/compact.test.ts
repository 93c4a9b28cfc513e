import { spawnSync } from "node:child_process";
import { appendFile, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { compact } from "../../../src/state/journal/compact.ts";
import { journalFile } from "../../../src/state/journal/file.ts";
import { openJournal } from "../../../src/state/journal/journal.ts";
import { withRolloutKinds } from "../../../src/state/journal/older-rollouts.ts";
import { journalVersion, toRecord } from "../../../src/state/journal/records.ts";
import { JournalFold } from "../../../src/state/journal/state.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { oneOf, seed, seeded } from "../../support/seeded.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const names = ["mg1", "node1", "node2", "node3"];
const operations = ["create", "bootstrap", "init", "join", "update", "power", "leave", "remove"];

/** The commands of a cluster's life, each as its records: failures, kills and rollouts among them. */
function history(random, length) {
  const pick = (all) => oneOf(random, all);
  const some = () => names.filter(() => random() < 0.7);
  let [seq, ms] = [0, 0];
  let open = [];
  const step = (operation, on) => {
    seq += 1;
    const detail = pick(["", "", "", "", "", "timeout", "interrupted", "killed"]);
    const intent = { kind: "intent", seq, operation, on };
    if (detail === "killed") open.push(seq);
    return detail === "killed" ? [intent] : [intent, { kind: "outcome", seq, ok: detail === "", detail }];
  };
  const note = (machine) =>
    pick([
      { kind: "spec", source: { kind: "file", path: "c.yml" }, spec: { machines: some().map((name) => ({ name })) } },
      { kind: "former-node", machine, id: `n${seq}`, labels: {}, availability: "active" },
      { kind: "failure", machine, phase: pick(["create", "join"]), code: "timeout" },
      { kind: "recovered", machine },
      { kind: "met", machine },
      { kind: "swarm", swarmId: `s${seq}` },
      { kind: "rebuilt", machine, mark: `m${seq}`, outdated: some() },
      { kind: "image", provider: pick(["aws", "ssh"]), image: `i${seq}` },
      { kind: "defaults", provider: pick(["aws", "ssh"]), values: { seq } },
      { kind: "engine", version: `28.${seq}` },
      { kind: "given", sets: [`a=${seq}`], env: {}, hidden: [] },
    ]);
  const change = () => (random() < 0.5 ? [note(pick(names))] : step(pick(operations), pick(names)));
  const rollout = () => {
    const machines = some();
    const former = random() < 0.2 ? { former: { node1: "image debian-12" } } : {};
    const turns = machines.filter(() => random() < 0.9).flatMap((name) => step("upgrade", name));
    const end = random() < 0.1 ? [{ kind: "paused", by: "ann" }] : [];
    return [{ kind: "rollout", machines, flags: [], ...former }, ...turns, ...end];
  };
  const closeOpen = () => {
    const outcomes = open.map((one) => ({ kind: "outcome", seq: one, ok: false, detail: "superseded" }));
    open = [];
    return outcomes;
  };
  const commandOf = (fence) => {
    const isRollout = random() < 0.15;
    const command = `belt ${pick(isRollout ? ["up", "upgrade engine", "upgrade hosts", "rollout undo"] : ["up", "rm"])}`;
    const work = isRollout ? rollout() : Array.from({ length: 4 }, change).flat();
    return [
      { kind: "command", command, user: "ann", host: "h", fence },
      ...work,
      ...(random() < 0.3 ? closeOpen() : []),
    ];
  };
  const head = [{ kind: "cluster", version: journalVersion, id: "abc", name: "shop" }];
  const commands = [head, ...Array.from({ length }, (_, index) => commandOf(index + 1))];
  const fold = new JournalFold();
  const written = (entry) => {
    ms += 700 + Math.floor(random() * 2000);
    const record = entry.value ? { ...entry, at: "" } : toRecord(entry, ms);
    fold.add(record);
    return record;
  };
  return commands.map((entries) => {
    const records = withRolloutKinds(entries).map(written);
    const value = fold.unstoredRollouts;
    return value ? [...records, written({ kind: "rollouts", value })] : records;
  });
}

const sorted = (state) => ({ ...state, made: state.made.toSorted() });
const stateOf = (records) => sorted(new JournalFold(records).state);

const highestSeq = (records) => Math.max(...records.map(({ seq = 0 }) => seq));
const intents = (records) => new Set(records.flatMap(({ operation, on }) => (on ? [`${operation} ${on}`] : [])));

describe("compaction", () => {
  it("keeps the state, the rollouts and the numbers, also for the commands that follow", () => {
    for (let round = 0; round < 80; round += 1) {
      const commands = history(seeded(seed + round), 130);
      const [before, after] = [commands.slice(0, 120).flat(), commands.slice(120).flat()];
      const kept = compact(before, round % 40);
      const why = `seed ${seed + round}`;
      expect(kept.length, why).toBeLessThan(before.length);
      expect(highestSeq(kept), why).toBe(highestSeq(before));
      expect(intents(kept), why).toEqual(intents(before));
      expect(kept.slice(-commands[119].length), why).toEqual(commands[119]);
      for (const more of [[], after]) {
        expect(stateOf([...kept, ...more]), why).toEqual(stateOf([...before, ...more]));
      }
    }
  });
});

describe("a long journal in a file", () => {
  const records = JSON.parse(JSON.stringify(history(seeded(seed), 700).flat()));
  const plain = records.filter(({ kind }) => kind !== "rollouts");
  const text = records.map((record) => `${JSON.stringify(record)}\n`).join("");
  const writer = (number, assertHeld = async () => {}) => ({
    command: "belt up",
    user: "me",
    host: "here",
    fence: { number, assertHeld },
  });

  async function setUp() {
    const folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    await writeFile(file, text);
    const open = (lines = journalFile(file)) => openJournal(lines, systemClock);
    return {
      file,
      open,
      files: () => readdir(folder.path),
      [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
    };
  }

  it("is left alone by readers, and shrinks with a command's first record", async () => {
    await using all = await setUp();
    const journal = await all.open();
    journal.writeAs(writer(701));
    expect(await readFile(all.file, "utf8")).toBe(text);
    await journal.intend("create", "node9");
    expect(journal.records).toHaveLength(plain.length + 2);
    const stored = (await all.open()).records;
    expect(stored.length).toBeLessThan(records.length / 2);
    expect(sorted((await all.open()).state)).toEqual(sorted(journal.state));
    expect(stored.slice(-800)).toEqual(journal.records.slice(-800));
  });

  it("stays short, in the file and in the memory of a process that runs on", async () => {
    await using all = await setUp();
    const journal = await all.open();
    const lengths = [];
    for (let fence = 701; fence < 731; fence += 1) {
      await journal.reload();
      journal.writeAs(writer(fence));
      await Promise.all(Array.from({ length: 300 }, () => journal.around("power", "node1", async () => {})));
      lengths.push(journal.records.length);
    }
    expect(Math.max(...lengths.slice(1))).toBeLessThan(5300);
  });

  it("of the last format keeps its rollouts, once their state is stored and their records are gone", async () => {
    await using all = await setUp();
    const older = records.flatMap(({ rollout, change, options, ...rest }) => (rest.kind === "rollouts" ? [] : rest));
    await writeFile(
      all.file,
      [{ ...older[0], version: 6 }, ...older.slice(1)].map((one) => `${JSON.stringify(one)}\n`),
    );
    const journal = await all.open();
    const { rollouts } = stateOf(records);
    expect(rollouts.series).toBeDefined();
    expect(journal.state.rollouts).toEqual(rollouts);
    journal.writeAs(writer(701));
    await journal.intend("create", "node9");
    const stored = (await readFile(all.file, "utf8"))
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(stored.length).toBeLessThan(older.length / 2);
    expect(stored.findLast(({ kind }) => kind === "rollouts").value).toEqual(rollouts);
    expect(stateOf(stored.filter(({ kind }) => kind !== "rollout")).rollouts).toEqual({ ...rollouts, steps: [] });
  });

  it("is still written if there is no room to compact it", async () => {
    await using all = await setUp();
    const journal = await all.open({ ...journalFile(all.file), replace: () => Promise.reject(new Error("full")) });
    journal.writeAs(writer(701));
    await journal.intend("create", "node9");
    expect((await all.open()).records).toEqual(journal.records);
  });

  it("is not replaced by a command that was suspended right after it checked its lock", async () => {
    await using all = await setUp();
    const [stale, next] = [await all.open(), await all.open()];
    let isLost = false;
    const assertHeld = async () => {
      if (isLost) throw new Error("lost the lock");
      if ((await all.files()).length === 1) return;
      isLost = true; // its new file is ready
      next.writeAs(writer(702));
      await next.intend("create", "node9");
    };
    stale.writeAs(writer(701, assertHeld));
    await expect(stale.intend("remove", "node1")).rejects.toThrow("lost the lock");
    expect(sorted((await all.open()).state)).toEqual(sorted(next.state));
  });

  it("survives a kill while it is replaced, and the next command clears up", async () => {
    await using all = await setUp();
    const module = path.resolve(import.meta.dirname, "../../../src/state/journal/file.ts");
    const script = `const { journalFile } = await import(process.argv[1]);
      await journalFile(process.argv[2]).replace(["{}"], async () => process.kill(process.pid, "SIGKILL"));`;
    expect(spawnSync(process.execPath, ["--input-type=module", "-e", script, module, all.file]).signal).toBe("SIGKILL");
    expect(await all.files()).toHaveLength(2);
    await appendFile(all.file, '{"kind":"inte');
    const journal = await all.open();
    expect(journal.records).toEqual(plain);
    journal.writeAs(writer(701));
    await journal.intend("create", "node9");
    expect(await all.files()).toEqual(["journal"]);
    expect(sorted((await all.open()).state)).toEqual(sorted(journal.state));
  });
});
