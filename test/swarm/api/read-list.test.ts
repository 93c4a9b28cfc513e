import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { BodyTooLarge } from "../../../src/swarm/api/http.ts";
import { Misunderstood } from "../../../src/swarm/api/read-answer.ts";
import { readList } from "../../../src/swarm/api/read-list.ts";

const MiB = 1024 ** 2;
const anything = z.unknown();
const onlyId = z.object({ ID: z.number() });

/** Items that make a list too large to be parsed at once. */
const ballast = `{"ID":0,"Pad":"${"x".repeat(MiB / 4)}"},`.repeat(5);

async function* inChunks(text: string, size = 65_536): AsyncIterable<Buffer> {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

/** A body that goes on for ever; `sent` tells how many bytes were taken. */
function endless(first: string, more: string) {
  const chunk = Buffer.from(more.repeat(Math.ceil(65_536 / more.length)));
  const body = {
    sent: 0,
    async *[Symbol.asyncIterator]() {
      yield Buffer.from(first);
      for (; ; body.sent += chunk.length) yield chunk;
    },
  };
  return body;
}

describe("a list of an engine", () => {
  it("is what JSON says it is, however long it is, and however it is written and cut", async () => {
    const item = fc.record({ Name: fc.string({ unit: "grapheme" }), Values: fc.array(fc.jsonValue({ maxDepth: 0 })) });
    await fc.assert(
      fc.property(
        fc.array(item, { minLength: 1, maxLength: 4 }),
        fc.constantFrom(undefined, 2, "\t"),
        fc.constantFrom(1, 1.2 * MiB),
        fc.integer({ min: 1000, max: 100_000 }),
        async (some, space, length, size) => {
          const list = Array(Math.ceil(length / JSON.stringify(some, undefined, space).length)).fill(some);
          const text = JSON.stringify(list.flat(), undefined, space);
          const isSame = JSON.stringify(await readList(inChunks(text, size), anything), undefined, space) === text;
          expect(isSame).toBe(true);
        },
      ),
      { numRuns: 30 },
    );
  });

  it.each<[text: string, items: readonly unknown[]]>([
    ["null\n", []],
    [" [ ] ", []],
    ['["\\\\", "a\\"]é", {"b": [1, 2]}]', ["\\", 'a"]é', { b: [1, 2] }]],
  ])("%j has the items %j", async (text, items) => {
    expect(await readList(inChunks(text, 1), anything)).toEqual(items);
  });

  it("is read if its items end just where its chunks do", async () => {
    const item = `${'{"ID":7,"Pad":"'.padEnd(1021, "x")}"}`;
    const items = await readList(inChunks(`[${Array(4096).fill(item).join()}]`, 1024), onlyId);
    expect(items).toEqual(Array(4096).fill({ ID: 7 }));
  });

  it.each(["", ballast])("keeps the digits of large numbers if it is exact (%#)", async (before) => {
    const items = await readList(inChunks(`[${before}{"Hard":9223372036854775807}]`), anything, true);
    expect(JSON.stringify(items.at(-1))).toBe('{"Hard":9223372036854775807}');
  });

  it.each(["", "5", "{}", '"["', "x[1]", `{"a":[${ballast}1]}`])("is refused where it is none (%#)", async (text) => {
    await expect(readList(inChunks(text), anything)).rejects.toThrow(Misunderstood);
  });

  it.each(["1", "1,", "1,]", ",1]", "1,,2]", '"a]', "[1]", "{}", "1 2]", "{}}", "1]x"])(
    "is refused if it ends in %j",
    async (end) => {
      for (const before of ["", ballast])
        await expect(readList(inChunks(`[${before}${end}`), anything)).rejects.toThrow("it is not JSON");
    },
  );

  it("fails with the error of a stream that breaks", async () => {
    const broken = new Error("broken");
    async function* body(): AsyncIterable<Buffer> {
      yield* inChunks(`[${ballast}${ballast}`);
      throw broken;
    }
    await expect(readList(body(), anything)).rejects.toBe(broken);
  });
});

describe("a list without end", () => {
  it.each([
    ["nests for ever", "[", "[", "more than a million characters"],
    ["has an endless text", `[${ballast}{"ID":"`, "x", "more than a million characters"],
    ["has an item with endless values", `[${ballast}{"ID":[`, "{},", "more than 50000 values"],
    ["is only spaces", "", " ", "more than a million characters"],
    ["has items that are none", "[", "{},", "expected number"],
  ])("is refused at the item if it %s", async (_, first, more, message) => {
    const body = endless(first, more);
    const error = await readList(body, onlyId).catch((reason) => reason);
    expect(error).toBeInstanceOf(Misunderstood);
    expect(error.message).toContain(message);
    expect(body.sent).toBeLessThan(2 * MiB);
  });

  const large = `{"ID":1,"Pad":"${"x".repeat(MiB / 2)}"},`;
  it.each<[what: string, item: string, z.ZodType, isExact: boolean, message: string]>([
    ["small items", '{"ID":1},', onlyId, false, "more than 500000 items"],
    ["large items that are kept", large, anything, false, "more than 256 MiB of memory"],
    ["large items that are dropped", large, onlyId, false, "larger than 1024 MiB"],
    ["exact items", large, onlyId, true, "larger than 64 MiB"],
  ])(
    "is refused in total if it has %s",
    async (_, item, schema, isExact, message) => {
      const error = await readList(endless("[", item), schema, isExact).catch((reason) => reason);
      expect(error).toBeInstanceOf(BodyTooLarge);
      expect(error.message).toContain(message);
    },
    120_000,
  );
});
