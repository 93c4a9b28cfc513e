import { readFileSync } from "node:fs";
import path from "node:path";
import { exitCodeOf } from "../../src/cli/exit-code.ts";
import { errorCodes, errorReasons } from "../../src/util/error-codes.ts";
import { BeltError } from "../../src/util/errors.ts";
import { code, table } from "./markdown.ts";

const root = path.resolve(import.meta.dirname, "../..");

/** The page of error codes as it is, with everything from its first table of codes on generated. */
export function errorCodesPage(): string {
  const page = readFileSync(path.join(root, "docs/reference/errors.md"), "utf8");
  const [written = ""] = page.split(/^## Codes: /m);
  const groups = Map.groupBy(errorCodes, ({ code: name }) => (name.includes(".") ? name.split(".")[0] : "other"));
  const sections = [...groups].map(([group, codes]) => {
    const rows = codes.map(({ code: name, meaning, fix }) => [
      code(name),
      String(exitCodeOf(new BeltError(name, meaning))),
      meaning,
      fix,
    ]);
    return `## Codes: ${group}\n\n${table(["code", "exit", "meaning", "what to do"], rows)}`;
  });
  const reasons = Object.entries(errorReasons).map(([name, meaning]) => [code(name), meaning]);
  const ofUsage = `## Reasons\n\n${table(["`reason` of `usage.invalid`", "meaning"], reasons)}`;
  return `${[written.trimEnd(), ...sections, ofUsage].join("\n\n")}\n`;
}
