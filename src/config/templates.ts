import { BeltError } from "../util/errors.ts";
import { templates } from "../util/own-files.ts";
import { nearest } from "../util/text/nearest.ts";

/** A cluster file to start from. */
export interface Template {
  readonly name: string;
  /** A one-line description: the first comment that is not for an editor. */
  readonly description: string;
  readonly text: string;
}

/** All templates, by name. */
export function listTemplates(): readonly Template[] {
  return Object.keys(templates).sort().map(readTemplate);
}

/**
 * One template.
 *
 * @throws BeltError `usage.invalid` for an unknown template; the hint names the nearest one.
 */
export function readTemplate(name: string): Template {
  const text = Object.hasOwn(templates, name) ? templates[name] : undefined;
  if (text !== undefined) return { name, description: describe(text), text };
  const names = Object.keys(templates).sort();
  const near = nearest(name, names);
  throw new BeltError("usage.invalid", `there is no template "${name}"`, {
    hint: near === undefined ? `existing templates: ${names.join(", ")}` : `did you mean ${near}?`,
  });
}

/** The first comment line that is not for an editor. */
function describe(text: string): string {
  const comments = text.split("\n").filter((line) => line.startsWith("#"));
  const line = comments.find((comment) => !comment.includes("yaml-language-server:")) ?? "";
  return line.replace(/^#\s*/, "").trim();
}
