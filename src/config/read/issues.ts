import type { z } from "zod";
import { nearest } from "../../util/text/nearest.ts";
import { clusterFileJsonSchema, knownKeys } from "../schema/json-schema.ts";
import type { SpecProblem } from "../types.ts";
import { formatPath, keyProblemIn, lookUp, type MapTree, type Path, problemIn, type Tree } from "./tree.ts";

/**
 * Parses a tree with a schema. A soft scalar (from a variable or a `--set` without quotes) is first parsed with its YAML type,
 * and as text if the schema refuses that type: `29.10` is a version, `5` a number.
 */
export function parseTree<T extends z.ZodType>(schema: T, tree: Tree | undefined): z.ZodSafeParseResult<z.output<T>> {
  const first = schema.safeParse(toPlain(tree, new Set()));
  if (first.success) return first;
  const asText = new Set(
    first.error.issues.flatMap((issue) => {
      const path = pathOf(issue);
      return isTypeIssue(issue) && isSoft(lookUp(tree, path)) ? [formatPath(path)] : [];
    }),
  );
  const second = asText.size === 0 ? first : schema.safeParse(toPlain(tree, asText));
  if (second.success) return second;
  // Quotes are good advice only for a value that is valid in them.
  const { issues } = second.error;
  const bare = issues.filter((one) => one.code === "invalid_type" && one.expected === "string");
  if (bare.length === 0) return second;
  const keyOf = (issue: Issue): string => formatPath(pathOf(issue));
  const quoted = schema.safeParse(toPlain(tree, new Set([...asText, ...bare.map(keyOf)]))).error?.issues ?? [];
  const byKey = Map.groupBy(quoted, keyOf);
  for (const issue of bare) issues[issues.indexOf(issue)] = byKey.get(keyOf(issue))?.[0] ?? issue;
  return second;
}

function pathOf({ path }: Issue): Path {
  return path.map((step) => (typeof step === "number" ? step : String(step)));
}

function isTypeIssue(issue: z.core.$ZodIssue): boolean {
  return issue.code === "invalid_type" || issue.code === "invalid_union";
}

function isSoft(tree: Tree | undefined): boolean {
  return tree?.kind === "scalar" && tree.soft && typeof tree.value !== "string";
}

function toPlain(tree: Tree | undefined, asText: ReadonlySet<string>, path: Path = []): unknown {
  if (tree === undefined) return undefined;
  if (tree.kind === "scalar")
    return (tree.soft || tree.value !== null) && asText.has(formatPath(path)) ? tree.text : tree.value;
  if (tree.kind === "list") return tree.items.map((item, index) => toPlain(item, asText, [...path, index]));
  return Object.fromEntries(
    [...tree.entries].map(([key, entry]) => [key, toPlain(entry.node, asText, [...path, key])]),
  );
}

/** The context for describing an issue. */
export interface IssueContext {
  readonly tree: MapTree;
  /** The schemas of the providers' blocks, to suggest the nearest known key. */
  readonly options: Readonly<Record<string, z.ZodType>>;
  /** The base path of the issues. */
  readonly base: Path;
}

type Issue = z.core.$ZodIssue;

/** Converts schema issues to problems with their places in the cluster file. */
export function describeIssues(issues: readonly Issue[], context: IssueContext): readonly SpecProblem[] {
  return issues.flatMap((issue) => describeIssue(issue, context));
}

function describeIssue(issue: Issue, context: IssueContext): readonly SpecProblem[] {
  const path = [...context.base, ...pathOf(issue)];
  const meant = issue.code === "invalid_union" ? issue.errors.find(isOfItsKind) : undefined;
  if (meant) return meant.flatMap((one) => describeIssue({ ...one, path: [...issue.path, ...one.path] }, context));
  if (issue.code === "unrecognized_keys") return issue.keys.flatMap((key) => describeUnknownKey(key, path, context));
  if (issue.code === "invalid_key")
    return [keyProblemIn(context.tree, path, `the key ${issue.issues[0]?.message ?? issue.message}`)];
  const missing = lookUp(context.tree, path) === undefined;
  const message = missing ? describeMissing(issue, path) : describeValue(issue, lookUp(context.tree, path));
  return [problemIn(context.tree, path, message)];
}

/** Whether a value has the right type for one of several alternatives: then its problems are those that count. */
function isOfItsKind(issues: readonly Issue[]): boolean {
  return issues.every(({ code, path }) => path.length > 0 || (code !== "invalid_type" && code !== "invalid_value"));
}

function describeUnknownKey(key: string, parent: Path, context: IssueContext): readonly SpecProblem[] {
  const path = [...parent, key];
  const near = nearest(key, knownKeys(clusterFileJsonSchema(context.options), parent));
  const message =
    near === undefined ? "is not a known key" : `is not a known key; did you mean ${JSON.stringify(near)}?`;
  return [keyProblemIn(context.tree, path, message)];
}

function describeMissing(issue: Issue, path: Path): string {
  const name = path.at(-1);
  if (issue.code === "invalid_value") return `${name} is missing: write ${issue.values.map(String).join(" or ")}`;
  return `${name} is missing`;
}

function describeValue(issue: Issue, node: Tree | undefined): string {
  const value = node?.kind === "scalar" ? node : undefined;
  if (issue.code === "invalid_value") return describeChoice(issue.values, value?.text ?? "this");
  if (issue.code === "invalid_type") return describeType(issue.expected, node);
  if (issue.code === "too_small" || issue.code === "too_big") return describeBound(issue);
  // A rule about a switch names the value itself: "can be false only with …".
  const text = typeof value?.value === "boolean" ? "" : (value?.text ?? "");
  const quoted = text === "" || text.length > 60 ? "" : `${JSON.stringify(text)} `;
  return `${quoted}${lowerFirst(issue.message)}`;
}

function describeBound(issue: z.core.$ZodIssueTooSmall | z.core.$ZodIssueTooBig): string {
  const [limit, bound] = issue.code === "too_small" ? ["at least", issue.minimum] : ["at most", issue.maximum];
  if (issue.origin === "string" && issue.code === "too_small" && bound === 1) return "must not be empty";
  const unit = issue.origin === "string" ? " characters" : issue.origin === "array" ? " items" : "";
  const verb = unit === "" ? "must be" : "must have";
  return `${verb} ${limit} ${bound}${unit}`;
}

function describeChoice(values: readonly unknown[], written: string): string {
  const choices = values.map(String);
  if (choices.includes(written)) return `must be ${written} without quotes`;
  const near = nearest(written, choices);
  const only =
    choices.length === 1 ? `must be ${choices[0]}, not ${written}` : `"${written}" is not one of ${choices.join(", ")}`;
  return near === undefined || choices.length === 1 ? only : `${only}; did you mean "${near}"?`;
}

const typeNames: Readonly<Record<string, string>> = {
  string: "text",
  number: "a number",
  int: "a whole number",
  boolean: "true or false",
  array: "a list",
  object: "a map of keys",
  record: "a map of keys",
};

function describeType(expected: string, node: Tree | undefined): string {
  const type = typeNames[expected] ?? expected;
  if (node === undefined || node.kind !== "scalar") return `must be ${type}, not a ${node?.kind ?? "map"}`;
  if (node.value === null) return `has no value: it must be ${type}`;
  if (expected === "string" && node.plain) return `must be text, so put it in quotes: "${node.text}"`;
  return `must be ${type}, not ${JSON.stringify(node.text)}`;
}

function lowerFirst(text: string): string {
  return text.charAt(0).toLowerCase() + text.slice(1);
}
