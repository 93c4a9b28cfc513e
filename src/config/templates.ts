import { BeltError } from "../util/errors.ts";
import { stackTemplates, templates } from "../util/own-files.ts";
import { nearest } from "../util/text/nearest.ts";

const textsOf = { cluster: templates, stack: stackTemplates };
type Kind = keyof typeof textsOf;

/** A cluster file or a stack file to start from. */
export interface Template {
  readonly name: string;
  /** A one-line description: the first comment that is not for an editor. */
  readonly description: string;
  readonly text: string;
}

/** All templates of a kind, by name. */
export function listTemplates(kind: Kind = "cluster"): readonly Template[] {
  return Object.keys(textsOf[kind])
    .sort()
    .map((name) => readTemplate(name, kind));
}

/**
 * One template.
 *
 * @throws BeltError `usage.invalid` for an unknown template; the hint names the nearest one.
 */
export function readTemplate(name: string, kind: Kind = "cluster"): Template {
  const texts = textsOf[kind];
  const text = Object.hasOwn(texts, name) ? texts[name] : undefined;
  if (text !== undefined) return { name, description: describe(text), text };
  const names = Object.keys(texts).sort();
  const near = nearest(name, names);
  throw new BeltError("usage.invalid", `there is no ${kind === "stack" ? "stack " : ""}template "${name}"`, {
    hint: near === undefined ? `existing templates: ${names.join(", ")}` : `did you mean ${near}?`,
  });
}

/** The first comment line that is not for an editor. */
function describe(text: string): string {
  const comments = text.split("\n").filter((line) => line.startsWith("#"));
  const line = comments.find((comment) => !comment.includes("yaml-language-server:")) ?? "";
  return line.replace(/^#\s*/, "").trim();
}
