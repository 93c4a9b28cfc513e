import { isMap, isScalar, isSeq, parseDocument } from "yaml";
import { saysCredential } from "../../util/credentials.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { nearest } from "../../util/text/nearest.ts";
import { guardVariables } from "../read/read-document.ts";
import { splitKeys } from "../read/sets.ts";
import { type Scalar, typedScalar } from "../read/tree.ts";
import { type JsonSchema, knownKeys, schemasAt } from "../schema/json-schema.ts";
import { adding, entryInLines, overwriting, pairOf, setting, spliced } from "./splices.ts";

/** A value, and its path from the top of the file. */
export type KeyChange = readonly [path: readonly string[], value: Scalar];

/**
 * Sets keys in the text of a cluster file, and leaves every other character as it is. An existing value is replaced in place; a new
 * key goes to the end of its map, and missing maps on its path are created. A value in a list is found by its number, from 0.
 *
 * @throws BeltError `spec.invalid` if the text is not YAML, `usage.invalid` if a value is in the way.
 */
export function setInClusterFile(text: string, changes: readonly KeyChange[]): string {
  return changes.reduce((current, [path, value]) => setOne(current, path, value), text);
}

function setOne(text: string, path: readonly string[], value: Scalar): string {
  const guarded = guardVariables(text);
  const document = parseDocument(guarded.text, { uniqueKeys: false });
  const fault = document.errors[0];
  if (fault !== undefined) {
    throw new BeltError("spec.invalid", `the cluster file is not valid YAML: ${guarded.restore(messageOf(fault))}`);
  }
  return guarded.restore(setIn(guarded.text, document.contents, path, value));
}

function setIn(text: string, top: unknown, path: readonly string[], value: Scalar): string {
  if (isNothing(top)) return `${text}${/[^\n]$/.test(text) ? "\n" : ""}${entryInLines(text, path, value)}\n`;
  let map = top;
  for (const [depth, key] of path.entries()) {
    const item = isSeq(map) ? map.items[Number(key)] : undefined;
    if (isScalar(item) && depth === path.length - 1) return spliced(text, [overwriting(text, item, value)]);
    if (!isMap(map)) return refuseObstacle(path.slice(0, depth));
    const pair = pairOf(map, key);
    const rest = path.slice(depth + 1);
    if (!pair) return spliced(text, [adding(text, map, path.slice(depth), value)]);
    if (rest.length === 0 && isScalar(pair.value) && pair.value.value === value) return text;
    if (rest.length === 0 || isNothing(pair.value)) return spliced(text, [setting(text, map, pair, rest, value)]);
    map = pair.value;
  }
  return text;
}

function isNothing(node: unknown): boolean {
  return node === null || (isScalar(node) && node.value === null);
}

function refuseObstacle(parent: readonly string[]): never {
  const where = parent.length === 0 ? "the file" : parent.join(".");
  throw new BeltError("usage.invalid", `${where} is not a map of keys, so nothing can be set in it`, {
    hint: "edit the cluster file by hand",
  });
}

/**
 * Resolves `key=word` of `belt cluster update` to a change in the cluster file. The key is a path such as `engine.version`, or a
 * single key of the provider's block, such as `region`. The schema decides whether the word is text or a number.
 *
 * @throws BeltError `usage.invalid` for an unknown key; the hint names the nearest one.
 */
export function resolveSetting(
  schema: JsonSchema,
  provider: string,
  setting: { readonly key: string; readonly word: string },
): KeyChange {
  const keys = splitKeys(setting.key);
  const own = knownKeys(schema, []);
  const inBlock =
    keys.length === 1 && !own.includes(setting.key) && knownKeys(schema, [provider]).includes(setting.key);
  const path = inBlock ? [provider, ...keys] : keys;
  const targets = schemasAt(schema, path);
  if (keys.includes("") || targets.length === 0) throw unknownKey(schema, provider, keys);
  const isTextKey = targets.some(isText);
  return [path, isTextKey ? setting.word : typedScalar(setting.word)];
}

function isText(schema: JsonSchema): boolean {
  return schema.type === "string";
}

function unknownKey(schema: JsonSchema, provider: string, keys: readonly string[]): BeltError {
  const depth = Math.max(
    0,
    keys.findIndex((_, index) => schemasAt(schema, keys.slice(0, index + 1)).length === 0),
  );
  const parent = keys.slice(0, depth);
  const candidates =
    depth === 0 ? [...knownKeys(schema, []), ...knownKeys(schema, [provider])] : knownKeys(schema, parent);
  const near = nearest(keys[depth] ?? "", candidates);
  const other = saysCredential(keys.join("."))
    ? "credentials do not belong in the cluster file: set them in the environment, such as DIGITALOCEAN_ACCESS_TOKEN"
    : "`belt explain` lists the keys";
  const hint = near === undefined ? other : `did you mean ${[...parent, near].join(".")}?`;
  return new BeltError("usage.invalid", `the cluster file has no key "${keys.join(".")}"`, {
    reason: "not-found",
    hint,
  });
}
