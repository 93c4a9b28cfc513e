import * as fc from "fast-check";
import { expect, test } from "vitest";
import { quoteText, relativeName, unquoteText } from "../../../src/providers/dns/zone-file.ts";
import { seed } from "../../support/seeded.ts";

test("any text survives quoting, also where a cut falls inside a character", async () => {
  const texts = fc.string({ unit: "binary", maxLength: 300, size: "max" });
  await fc.assert(
    fc.property(texts, (text) => unquoteText(quoteText(text)) === text),
    { seed },
  );
  expect(quoteText(`${"a".repeat(254)}é"`)).toBe(`"${"a".repeat(254)}\\195" "\\169\\""`);
});

test("a name that only ends like the zone is not taken for one of its names", () => {
  const names = ["Example.com.", "*.Apps.example.com", "myexample.com"];
  expect(names.map((name) => relativeName(name, "example.com"))).toEqual(["@", "*.apps", "myexample.com."]);
});
