import { appendFile, mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { journalFile } from "../../../src/state/journal/file.ts";
import { openJournal } from "../../../src/state/journal/journal.ts";
import { journalVersion } from "../../../src/state/journal/records.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { temporaryFolder } from "../../support/temporary.ts";

describe("the journal", () => {
  it("has the intent on the disk before the work begins, and the outcome after it", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const journal = await openJournal(journalFile(file), systemClock);
    let during = "";
    await journal.around("create", "node1", async () => {
      during = await readFile(file, "utf8");
    });
    expect(during).toContain('"intent"');
    expect(during).not.toContain('"outcome"');
    expect(await readFile(file, "utf8")).toContain('"outcome"');
    expect(journal.state.open).toEqual([]);
    expect(journal.state.made).toEqual(["node1"]);
  });

  it("tells what a crash left open, and forgets it once a later command has brought it about", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const crashed = await openJournal(journalFile(file), systemClock);
    await crashed.intend("join", "node2");
    const journal = await openJournal(journalFile(file), systemClock);
    expect(journal.state.open).toMatchObject([{ operation: "join", on: "node2" }]);
    await journal.closeOpen();
    expect((await openJournal(journalFile(file), systemClock)).state.open).toEqual([]);
  });

  it("drops a last line that a crash cut short, and goes on behind the one before", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const before = await openJournal(journalFile(file), systemClock);
    await before.record({ kind: "cluster", version: journalVersion, id: "abc", name: "shop" });
    await appendFile(file, '{"kind":"inte');
    const journal = await openJournal(journalFile(file), systemClock);
    await journal.record({ kind: "swarm", swarmId: "s1" });
    expect((await openJournal(journalFile(file), systemClock)).state).toMatchObject({
      clusterId: "abc",
      swarmId: "s1",
    });
  });

  it("refuses damage anywhere else, with the line", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    await writeFile(file, '{"kind":"nonsense"}\n');
    await expect(openJournal(journalFile(file), systemClock)).rejects.toMatchObject({
      code: "state.damaged",
      message: expect.stringContaining(":1 "),
    });
  });

  it("keeps the code of an error and never its message, which may quote what a command printed", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const journal = await openJournal(journalFile(file), systemClock);
    const failing = journal.around("join", "node1", async () => {
      throw new BeltError("swarm.join", "refused the token SWMTKN-1-secret");
    });
    await expect(failing).rejects.toMatchObject({ code: "swarm.join" });
    const text = await readFile(file, "utf8");
    expect(text).toContain("swarm.join");
    expect(text).not.toContain("SWMTKN");
  });

  it("keeps every record of many that come at once, in order", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const journal = await openJournal(journalFile(file), systemClock);
    await Promise.all(Array.from({ length: 50 }, (_, index) => journal.intend("create", `node${index}`)));
    const open = (await openJournal(journalFile(file), systemClock)).state.open.map(({ on }) => on);
    expect(open).toEqual(Array.from({ length: 50 }, (_, index) => `node${index}`));
  });

  it("forgets what it could not write, and writes again once it can", async () => {
    await using folder = await temporaryFolder();
    const home = path.join(folder.path, "home");
    const file = path.join(home, "journal");
    const journal = await openJournal(journalFile(file), systemClock);
    journal.writeAs({ command: "belt up", user: "me", host: "here", fence: { number: 1, assertHeld: async () => {} } });
    journal.assume({ kind: "swarm", swarmId: "s1" });
    await expect(journal.intend("create", "node1")).rejects.toThrow("ENOENT");
    await expect(journal.recordAssumed()).rejects.toThrow("ENOENT");
    expect([journal.records, journal.state.open]).toEqual([[], []]);
    await mkdir(home);
    await journal.intend("create", "node2");
    await journal.recordAssumed();
    expect(journal.records).toMatchObject([{ kind: "command" }, { on: "node2" }, { swarmId: "s1" }]);
    expect((await openJournal(journalFile(file), systemClock)).records).toEqual(journal.records);
  });

  it("does not record work as failed because its outcome could not be written", async () => {
    await using folder = await temporaryFolder();
    const lines = journalFile(path.join(folder.path, "journal"));
    const failures = [];
    const append = (more) => (failures.length > 0 ? Promise.reject(failures.pop()) : lines.append(more));
    const journal = await openJournal({ ...lines, append }, systemClock);
    await expect(journal.around("create", "node1", async () => failures.push(new Error("full")))).rejects.toThrow(
      "full",
    );
    expect((await openJournal(lines, systemClock)).state.open).toMatchObject([{ on: "node1" }]);
  });

  it("leaves the file alone while it only reads, since another command may be writing there", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const torn = `${JSON.stringify({ kind: "swarm", at: "2026-01-01T00:00:00.000Z", swarmId: "s1" })}\n{"kind":"inte`;
    await writeFile(file, torn);
    expect((await openJournal(journalFile(file), systemClock)).state.swarmId).toBe("s1");
    expect(await readFile(file, "utf8")).toBe(torn);
  });

  it("reads what version 1 wrote, and writes it anew before it adds a line", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const at = "2026-01-01T00:00:00.000Z";
    const old = [
      { kind: "cluster", at, version: 1, id: "abc", name: "shop" },
      { kind: "intent", at, seq: 1, operation: "create", machine: "node1" },
      { kind: "outcome", at, seq: 1, ok: true, detail: "" },
      { kind: "intent", at, seq: 2, operation: "join", machine: "node1" },
    ];
    await writeFile(file, old.map((line) => `${JSON.stringify(line)}\n`).join(""));
    const journal = await openJournal(journalFile(file), systemClock);
    expect(journal.state).toMatchObject({
      clusterId: "abc",
      made: ["node1"],
      open: [{ operation: "join", on: "node1" }],
    });
    await journal.record({ kind: "swarm", swarmId: "s1" });
    const lines = (await readFile(file, "utf8"))
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(lines).toMatchObject([
      { version: journalVersion },
      { on: "node1" },
      { kind: "met", machine: "node1" },
      { ok: true },
      { on: "node1" },
      { swarmId: "s1" },
    ]);
    expect((await openJournal(journalFile(file), systemClock)).state.made).toEqual(["node1"]);
  });

  it("takes the images of machines from the options that version 4 kept", async () => {
    const at = "2026-01-01T00:00:00.000Z";
    const providerOptions = { aws: { image: "ubuntu-24.04" }, ssh: {} };
    const old = [
      { kind: "cluster", at, version: 4, id: "abc", name: "shop" },
      { kind: "spec", at, source: { kind: "file", path: "cluster.yml" }, spec: { providerOptions } },
      { kind: "swarm", at, swarmId: "s1" },
    ];
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    await writeFile(file, old.map((line) => `${JSON.stringify(line)}\n`).join(""));
    const { state } = await openJournal(journalFile(file), systemClock);
    expect([...state.images]).toEqual([["aws", { image: "ubuntu-24.04", id: undefined }]]);
  });

  it("refuses what a newer version wrote, and says so", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    await writeFile(
      file,
      `${JSON.stringify({ kind: "cluster", at: "", version: journalVersion + 1, id: "abc", name: "shop" })}\n`,
    );
    await expect(openJournal(journalFile(file), systemClock)).rejects.toMatchObject({ code: "state.newer" });
  });

  it("names the command in front of the first thing that it does, and nothing when it does nothing", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const journal = await openJournal(journalFile(file), systemClock);
    const fence = { number: 7, assertHeld: async () => {} };
    journal.writeAs({ command: "belt up", user: "me", host: "here", fence });
    expect(journal.records).toEqual([]);
    await journal.intend("create", "node1");
    expect(journal.records).toMatchObject([{ kind: "command", command: "belt up", fence: 7 }, { kind: "intent" }]);
    expect((await openJournal(journalFile(file), systemClock)).state.fence).toBe(7);
  });

  it("writes nothing for a command that has lost the lock", async () => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "journal");
    const journal = await openJournal(journalFile(file), systemClock);
    let held = true;
    const assertHeld = async (): Promise<void> => {
      if (!held) throw new BeltError("guard.lock", "the lock is another command's by now");
    };
    journal.writeAs({ command: "belt up", user: "me", host: "here", fence: { number: 1, assertHeld } });
    const close = await journal.intend("create", "node1");
    const before = await readFile(file, "utf8");
    held = false;
    await expect(close()).rejects.toMatchObject({ code: "guard.lock" });
    await expect(journal.intend("create", "node2")).rejects.toMatchObject({ code: "guard.lock" });
    expect(await readFile(file, "utf8")).toBe(before);
  });

  it("does no work if the lock was lost while its intent was written", async () => {
    await using folder = await temporaryFolder();
    const journal = await openJournal(journalFile(path.join(folder.path, "journal")), systemClock);
    const assertHeld = async (): Promise<void> => {
      if (journal.records.length > 0) throw new BeltError("guard.lock", "the lock is another command's by now");
    };
    journal.writeAs({ command: "belt stop", user: "me", host: "here", fence: { number: 1, assertHeld } });
    const stopped: string[] = [];
    await expect(journal.around("power", "mg1", async () => stopped.push("mg1"))).rejects.toThrow("another command's");
    expect(stopped).toEqual([]);
  });

  it("writes a late intent with the first change, once, and stops the next change when the lock is lost", async () => {
    await using folder = await temporaryFolder();
    const journal = await openJournal(journalFile(path.join(folder.path, "journal")), systemClock);
    let held = true;
    const assertHeld = async (): Promise<void> => {
      if (!held) throw new BeltError("guard.lock", "the lock is another command's by now");
    };
    journal.writeAs({ command: "belt up", user: "me", host: "here", fence: { number: 1, assertHeld } });
    await journal.intendLate("bootstrap", "node1").close();
    expect(journal.records).toEqual([]);
    const { beforeChange, mayGoOn } = journal.intendLate("bootstrap", "node2");
    held = false;
    await mayGoOn(); // nothing was begun
    held = true;
    await Promise.all([beforeChange(), beforeChange()]);
    await beforeChange();
    expect(journal.records).toMatchObject([{ kind: "command" }, { kind: "intent", on: "node2" }]);
    await mayGoOn();
    held = false;
    await expect(beforeChange()).rejects.toMatchObject({ code: "guard.lock" });
    await expect(mayGoOn()).rejects.toMatchObject({ code: "guard.lock" });
  });
});
