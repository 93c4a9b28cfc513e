import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { Misunderstood, readList, readObject } from "../../../src/swarm/api/read-answer.ts";

const anything = z.unknown();

describe("a list of an engine", () => {
  it("is what JSON says it is, however it is written", () => {
    fc.assert(
      fc.property(
        fc.array(fc.jsonValue({ maxDepth: 2 }), { maxLength: 4 }),
        fc.constantFrom(undefined, 2, "\t"),
        (list, space) => {
          expect(readList(JSON.stringify(list, undefined, space), anything)).toEqual(JSON.parse(JSON.stringify(list)));
        },
      ),
      { numRuns: 300 },
    );
  });

  it.each<[text: string, items: readonly unknown[]]>([
    ["null\n", []],
    [" [ ] ", []],
    ['["\\\\", "a\\"]", {"b": [1, 2]}]', ["\\", 'a"]', { b: [1, 2] }]],
  ])("%j has the items %j", (text, items) => {
    expect(readList(text, anything)).toEqual(items);
  });

  it.each(["", "5", "{}", '"["', "x[1]", "[1", "[1,", "[1,]", "[,1]", "[1,,2]", '["a]', "[[1]", "[1 2]"])(
    "is refused where it is none: %j",
    (text) => {
      expect(() => readList(text, anything)).toThrow(Misunderstood);
    },
  );

  it.each([
    ["an item that never ends", `[${"[".repeat(2 ** 21)}`],
    ["a text that is too long", `["${"x".repeat(2 ** 21)}"]`],
    ["too many items", `[${"1,".repeat(200_000)}1]`],
  ])("is refused with %s", (_, text) => {
    expect(() => readList(text, anything)).toThrow(Misunderstood);
  });
});

describe("an object of an engine", () => {
  it("is refused in a few words, however much is wrong with it", () => {
    const texts = z.array(z.string());
    const wrong = (values: number): string => JSON.stringify(Array.from({ length: values }, () => 1));
    expect(() => readObject(wrong(40_000), texts)).toThrow(/^.{20,300}$/s);
    expect(() => readObject(wrong(60_000), texts)).toThrow("more than 50000 values");
    expect(() => readObject(`"${"x".repeat(2 ** 21)}"`, z.string())).toThrow("more than a million characters");
  });
});
