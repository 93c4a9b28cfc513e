import { gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { lastPosition, readRaftPosition } from "../../../src/ops/recovery/inspect.ts";
import type { Connection } from "../../../src/ssh/connection.ts";
import { ScriptedConnection } from "../../support/scripted-connection.ts";

/** The beginning of the log that Docker Engine 26.1.5 writes: two entries, after what a log begins with. */
const log = Buffer.from(
  [
    "BAAAAAAAAIQIBBAAAAAAAEIAAAAAAACGCAEQzdf1qgYaOAjTsv3a7dmTixASGXVlODA2eGJ4M3M4NzJiZTd5bmRpaHlyYXYaDzE3",
    "Mi4xNi4xLjQ6MjM3NyIAAAAAAAAADgAAAAAAAIIIBRDG8JLCCBoECAAQAAAAEAAAAAAAAAAIAxDErov2CxoGCD8QABgAiAAAAAAA",
    "AAAIAhCy4N3jARp+CAEQARgBInYIARJYABBNSFm+qTMuIzderzBYYOxDH9f/GzgsN5X5rEfxCJVv0JdYeC51AKIDsc249fQ5PfMw",
    "E67CHP/vclAXQfEH2jWjlm7Zou6L88nWf05flgbFN+D0NYhiGBoYJiVVM4bD/oqUcHrVsydRdtLVslf24x1bQAAAAAAAAAAIAhD0",
    "jJbeBBo2CAAQAhgCIi4IARIQKy1+eHGECiTQxJ+R2x9CQhoYNZiAbR2z+qMlrWQFFNj+fOrZIrGU0aHm",
  ].join(""),
  "base64",
);
const file = Buffer.concat([log, Buffer.alloc(4096)]);

it("finds the last entry, although the entries are encrypted", () => {
  expect(lastPosition(file)).toEqual({ term: 2, index: 2 });
  expect(lastPosition(log.subarray(0, 300))).toEqual({ term: 1, index: 1 }); // cut off in the middle of an entry
});

it("finds none in a file without entries, or that is no log", () => {
  expect(lastPosition(Buffer.alloc(64))).toBeUndefined();
  expect(lastPosition(Buffer.from("not a log at all"))).toBeUndefined();
});

it("tells a manager without any log from one whose log it cannot read", async () => {
  const ending = async (code: number) =>
    readRaftPosition(
      Object.assign(new ScriptedConnection([]), { exec: async () => ({ code, stdout: "", stderr: "" }) }),
      new AbortController().signal,
    );
  expect([await ending(44), await ending(1)]).toEqual([{ term: 0, index: 0 }, undefined]);
});

it("reads the newest file on the machine", async () => {
  const exec: Connection["exec"] = async (argv, { onStdout, sudo }) => {
    expect([sudo, argv.at(-1)]).toEqual([true, expect.stringContaining("/raft/wal-v3-encrypted")]);
    onStdout?.(gzipSync(file));
    return { code: 0, stdout: "", stderr: "" };
  };
  const connection = Object.assign(new ScriptedConnection([]), { exec });
  expect(await readRaftPosition(connection, new AbortController().signal)).toEqual({ term: 2, index: 2 });
});
