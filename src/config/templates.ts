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
    reason: "not-found",
    hint: near === undefined ? `existing templates: ${names.join(", ")}` : `did you mean ${near}?`,
  });
}

/** The options that decide what a machine is, where an earlier release's template had another value, or none. */
const changes: readonly { readonly key: string; readonly now: string; readonly before?: string }[] = [
  { key: "image", now: "debian-13" },
  { key: "location", now: "centralus", before: "eastus" },
  { key: "size", now: "Standard_B2s_v2", before: "Standard_B2s" },
  { key: "otherSizes", now: "Standard_D2s_v5", before: "Standard_D2s_v3" },
];

function entryOf({ key, now }: (typeof changes)[number]): RegExp {
  return new RegExp(`^  ${key}:[\\s-]+${now}( .*)?\n`, "m");
}

/** The options of a template that have changed since a cluster was applied with these. */
export function changedSince(name: string, applied: Readonly<Record<string, unknown>>): readonly string[] {
  return changes
    .filter((change) => entryOf(change).test(templates[name] ?? ""))
    .filter(({ key, now, before }) => (before ? String(applied[key]) === before : applied[key] !== now))
    .map(({ key }) => key);
}

/** The text of a template, with the options in `keeps` as they were before. @throws BeltError `usage.invalid` for an unknown template. */
export function templateText({
  name,
  keeps = [],
}: {
  readonly name: string;
  readonly keeps?: readonly string[];
}): string {
  let { text } = readTemplate(name);
  for (const change of changes.filter(({ key }) => keeps.includes(key)))
    text = text.replace(entryOf(change), (entry) => (change.before ? entry.replace(change.now, change.before) : ""));
  return text;
}

/** The first comment line that is not for an editor. */
function describe(text: string): string {
  const comments = text.split("\n").filter((line) => line.startsWith("#"));
  const line = comments.find((comment) => !comment.includes("yaml-language-server:")) ?? "";
  return line.replace(/^#\s*/, "").trim();
}
