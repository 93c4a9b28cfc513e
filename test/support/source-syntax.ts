import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { type ESTree, parseSync } from "rolldown/utils";

const root = path.resolve(import.meta.dirname, "../..");

/** A node of a source file's syntax tree. */
export interface Syntax {
  readonly file: string;
  readonly node: ESTree.Node;
  readonly parent: Syntax | undefined;
}

/** The nodes of these types in the files of `src` whose text matches. */
export function syntaxIn(matching: RegExp, types: readonly string[]): readonly Syntax[] {
  const found: Syntax[] = [];
  const visit = (file: string, node: ESTree.Node, parent?: Syntax): void => {
    const own = node.type ? { file, node, parent } : parent;
    if (own && types.includes(node.type)) found.push(own);
    for (const child of Object.values(node)) if (child && typeof child === "object") visit(file, child, own);
  };
  for (const file of globSync("src/**/*.ts", { cwd: root })) {
    const text = readFileSync(path.join(root, file), "utf8");
    if (matching.test(text)) visit(file, parseSync(file, text).program);
  }
  return found;
}

/** The text of an expression, with `x1` for whatever is known only when it runs. */
export function textOf(node: ESTree.Node): string {
  if (node.type === "ConditionalExpression") return textOf(node.consequent);
  if (node.type === "TemplateLiteral") return node.quasis.map(({ value }) => value.cooked).join("x1");
  return node.type === "Literal" && typeof node.value === "string" ? node.value : "x1";
}
