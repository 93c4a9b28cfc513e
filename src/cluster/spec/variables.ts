import { credentialFault, isPassword } from "./credential-fault.ts";
import { type Entry, type Path, placeInText, problemAt, type ScalarTree, type Tree } from "./tree.ts";
import { typedScalar } from "./typed-scalar.ts";
import type { SpecProblem } from "./types.ts";

/** Where the values of `${VAR}` come from. */
export interface Variables {
  /** The values of `--set VAR=value`; they have priority over the environment. */
  readonly given: ReadonlyMap<string, string>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether this value came from `--set`, so that the user named its variables. */
  readonly isTyped: (scalar: ScalarTree) => boolean;
}

/** A tree with its variables filled in, the problems, and the names of the variables. */
export interface Substituted<T extends Tree = Tree> {
  readonly tree: T;
  readonly problems: readonly SpecProblem[];
  readonly asked: ReadonlySet<string>;
  /** Those of them that stand for a password, whatever their names are. */
  readonly passwords: ReadonlySet<string>;
}

/**
 * Fills `${VAR}` and `${VAR:-default}` (the default also if VAR is empty, as in a shell) in the values of a tree, never in keys
 * or comments, so that no value can change the structure of the file. `$${VAR}` stands for `${VAR}` itself. A value without
 * quotes can become a number or a boolean if the schema wants one. Credentials that {@link credentialFault} refuses are problems,
 * and are not filled in.
 */
export function substitute<T extends Tree>(tree: T, variables: Variables): Substituted<T> {
  const work: Work = { variables, problems: [], asked: new Set(), passwords: new Set() };
  const filled = { ...tree, ...fill(work, tree, []) };
  return { tree: filled, problems: work.problems, asked: work.asked, passwords: work.passwords };
}

interface Work {
  readonly variables: Variables;
  readonly problems: SpecProblem[];
  readonly asked: Set<string>;
  readonly passwords: Set<string>;
}

function fill(work: Work, tree: Tree, path: Path): Tree {
  if (tree.kind === "list")
    return { ...tree, items: tree.items.map((item, index) => fill(work, item, [...path, index])) };
  if (tree.kind === "scalar") return tree.text.includes("${") ? fillScalar(work, tree, path) : tree;
  const entries = [...tree.entries].map(([key, entry]): [string, Entry] => [
    key,
    { ...entry, node: fill(work, entry.node, [...path, key]) },
  ]);
  return { ...tree, entries: new Map(entries) };
}

/** One `$${`, or one `${…}`, or an unclosed `${`. */
const REFERENCE = /\$\$\{|\$\{([^}]*)\}|\$\{/g;

function fillScalar(work: Work, scalar: ScalarTree, path: Path): ScalarTree {
  const text = scalar.text.replace(REFERENCE, (found: string, body: string | undefined, offset: number) => {
    if (found === "$${") return "${";
    const result = resolve(work, body, { scalar, path });
    if (result.kind === "value") return result.text;
    work.problems.push(problemAt(placeInText(scalar, offset), path, result.message));
    return "";
  });
  const value = scalar.plain ? typedScalar(text) : text;
  return { ...scalar, value, text, soft: scalar.plain, textPlace: undefined };
}

type Resolved =
  | { readonly kind: "value"; readonly text: string }
  | { readonly kind: "problem"; readonly message: string };

interface Spot {
  readonly scalar: ScalarTree;
  readonly path: Path;
}

function resolve(work: Work, body: string | undefined, spot: Spot): Resolved {
  if (body === undefined) return { kind: "problem", message: "this ${ is never closed; $${ stands for ${ itself" };
  const match = /^([A-Za-z_][A-Za-z0-9_]*)(?::-([\s\S]*))?$/.exec(body);
  const name = match?.[1];
  if (name === undefined) {
    return {
      kind: "problem",
      message: `\${${body}} is not a variable: write \${VAR} or \${VAR:-default}; $\${ stands for \${ itself`,
    };
  }
  work.asked.add(name);
  if (isPassword(spot.path)) work.passwords.add(name);
  const { given, env } = work.variables;
  const set = given.get(name) ?? env[name];
  const fallback = match?.[2];
  if (fallback !== undefined && (set === undefined || set === "")) return { kind: "value", text: fallback };
  if (set !== undefined) {
    const isTyped = given.has(name) || work.variables.isTyped(spot.scalar);
    const fault = credentialFault({ name, value: set, isTyped, env }, spot);
    return fault === undefined ? { kind: "value", text: set } : { kind: "problem", message: fault };
  }
  return {
    kind: "problem",
    message: `${name} is not set: export it, give --set ${name}=…, or write \${${name}:-default}`,
  };
}
