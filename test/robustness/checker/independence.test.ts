import { globSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { importsOf } from "../../support/imports.ts";

it("the checker imports only its own files and Node's", () => {
  const files = globSync(`${import.meta.dirname}/*.ts`).filter((file) => !file.endsWith(".test.ts"));
  const imports = files.flatMap((file) => importsOf(readFileSync(file, "utf8")));
  expect(imports).toContain("./history.ts");
  expect(imports.filter((name) => !/^(node:|\.\/[\w-]+\.ts$)/.test(name))).toEqual([]);
});
