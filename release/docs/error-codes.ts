import { readFileSync } from "node:fs";
import path from "node:path";
import { exitCodeOf } from "../../src/cli/exit-code.ts";
import { BeltError, type ErrorCode } from "../../src/util/errors.ts";
import { Source } from "./declarations.ts";
import { code, table } from "./markdown.ts";

const root = path.resolve(import.meta.dirname, "../..");

/** An error code with the two parts of its doc comment. */
export interface ExplainedCode {
  readonly code: ErrorCode;
  readonly meaning: string;
  readonly fix: string;
}

/** Every member of `ErrorCode` in a file, in its order. @throws Error for a code without a meaning or a fix. */
export function errorCodes(file = path.join(root, "src/util/errors.ts")): readonly ExplainedCode[] {
  const { node, source } = Source.at(file).resolve("ErrorCode") ?? {};
  if (!source || node?.type !== "TSTypeAliasDeclaration" || node.typeAnnotation.type !== "TSUnionType")
    throw new Error(`${file} has no union ErrorCode`);
  return node.typeAnnotation.types.map(({ start, end }) => {
    const name: ErrorCode = JSON.parse(source.text.slice(start, end));
    const [meaning, fix] = source.docBefore(start).replaceAll("\n", " ").split(" Fix: ");
    if (!meaning || !fix)
      throw new Error(`the error code ${name} needs a comment: /** Its meaning. Fix: What to do. */`);
    return { code: name, meaning, fix };
  });
}

/** The troubleshooting page as it is, with everything from its first table of codes on written anew. */
export function troubleshootingPage(): string {
  const page = readFileSync(path.join(root, "docs/troubleshooting.md"), "utf8");
  const [written = ""] = page.split(/^### Codes: /m);
  const groups = Map.groupBy(errorCodes(), ({ code: name }) => (name.includes(".") ? name.split(".")[0] : "other"));
  const sections = [...groups].map(([group, codes]) => {
    const rows = codes.map(({ code: name, meaning, fix }) => [
      code(name),
      String(exitCodeOf(new BeltError(name, meaning))),
      meaning,
      fix,
    ]);
    return `### Codes: ${group}\n\n${table(["code", "exit", "meaning", "what to do"], rows)}`;
  });
  return `${[written.trimEnd(), ...sections].join("\n\n")}\n`;
}
