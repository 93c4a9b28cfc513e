import { describe, expect, it } from "vitest";
import { readingAhead } from "../../../src/core/hosts/read-ahead.ts";
import { field, runScript } from "../../../src/core/hosts/steps/script.ts";
import type { Connection } from "../../../src/ssh/connection.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import { ScriptedConnection } from "../../support/scripted-connection.ts";

const signal = () => AbortSignal.timeout(60_000);

/** A connection whose commands run in a real shell here, and how many did. */
function realShell(): { readonly connection: Connection; readonly count: () => number } {
  const connection = new ScriptedConnection([]);
  let count = 0;
  connection.exec = async (argv, { stdin, signal }) => {
    count += 1;
    const { code, stdout, stderr } = await runProcess(argv, { stdin: String(stdin), signal });
    return { code: code ?? 1, stdout, stderr };
  };
  return { connection, count: () => count };
}

const first = { title: "read first", text: "say place one; cd /; value=leaked; say() { echo lost; }" };
const second = { title: "read second", text: 'say place two; say value "$value"; return 3' };
const third = { title: "read third", text: "say place three; exit 0" };

describe("scripts that only read", () => {
  it("go along with the first one, and neither disturb nor hide one another", async () => {
    const { connection, count } = realShell();
    const ahead = readingAhead(connection, [second, third]);
    const results = [];
    for (const script of [first, second, third]) results.push(await runScript(ahead.connection, script, signal()));
    expect(results.map(({ code, fields }) => [code, field(fields, "place"), field(fields, "value")])).toEqual([
      [0, "one", ""],
      [3, "two", ""],
      [0, "three", ""],
    ]);
    expect(count()).toBe(1);
  });

  it("are not run again over another connection right after", async () => {
    const { connection, count } = realShell();
    const { connection: before, answers } = readingAhead(connection, [second, third]);
    await runScript(before, first, signal());
    const ahead = readingAhead(connection, [second, third], answers);
    expect(field((await runScript(ahead.connection, third, signal())).fields, "place")).toBe("three");
    expect(count()).toBe(1);
    ahead.forget();
    await runScript(ahead.connection, second, signal());
    expect(count()).toBe(2);
  });

  it("are run again once something has changed, and for a second answer", async () => {
    const { connection, count } = realShell();
    const ahead = readingAhead(connection, [second, third]);
    await runScript(ahead.connection, first, signal());
    await runScript(ahead.connection, second, signal());
    await runScript(ahead.connection, second, signal());
    expect(count()).toBe(2);
    ahead.forget();
    expect(field((await runScript(ahead.connection, third, signal())).fields, "place")).toBe("three");
    expect(count()).toBe(3);
  });
});
