import { z } from "zod";

/** The maximum length of one object in a reply, in characters; those of an engine have a few thousand. */
const LONGEST_OBJECT = 1024 ** 2;
/** The maximum number of commas in it: each invalid value takes a thousand times its length in memory. */
const MOST_COMMAS = 50_000;
/** The maximum number of items in a list. */
const MOST_ITEMS = 200_000;
/** How many problems of one object are reported. */
const NAMED_PROBLEMS = 3;

/** A reply does not match the request; the message says why, as the end of a sentence. */
export class Misunderstood extends Error {
  override readonly name = "Misunderstood";
}

/** Parses a reply that is a single object. @throws Misunderstood */
export function readObject<T>(text: string, schema: z.ZodType<T>, parser: (text: string) => unknown = JSON.parse): T {
  if (text.length > LONGEST_OBJECT) throw new Misunderstood("an object has more than a million characters");
  if (hasMoreCommas(text, MOST_COMMAS)) throw new Misunderstood(`an object has more than ${MOST_COMMAS} values`);
  const result = schema.safeParse(parse(text, parser));
  if (result.success) return result.data;
  throw new Misunderstood(z.prettifyError({ issues: result.error.issues.slice(0, NAMED_PROBLEMS) }));
}

/**
 * Parses a reply that is a list, item by item: a reply that would take minutes to parse, or gigabytes of memory, fails at its
 * first invalid item. Go's encoder writes an empty list as `null`.
 *
 * @throws Misunderstood
 */
export function readList<T>(text: string, schema: z.ZodType<T>, parser?: (text: string) => unknown): readonly T[] {
  if (text.trim() === "null") return [];
  const items: T[] = [];
  for (const item of itemsOf(text)) {
    if (items.length === MOST_ITEMS) throw new Misunderstood(`a list has more than ${MOST_ITEMS} items`);
    items.push(readObject(item, schema, parser));
  }
  return items;
}

function hasMoreCommas(text: string, most: number): boolean {
  let count = 0;
  for (let at = text.indexOf(","); at !== -1 && count <= most; at = text.indexOf(",", at + 1)) count += 1;
  return count > most;
}

function parse(text: string, parser: (text: string) => unknown): unknown {
  try {
    return parser(text);
  } catch {
    throw new Misunderstood("it is not JSON");
  }
}

/** The texts of the items of a JSON array. This only finds where each item ends; parsing it shows whether it is JSON. */
function* itemsOf(text: string): Generator<string> {
  const marks = /["[\]{},]/g;
  if (marks.exec(text)?.[0] !== "[" || text.slice(0, marks.lastIndex - 1).trim() !== "")
    throw new Misunderstood("it is not a list");
  let start = marks.lastIndex;
  let depth = 1;
  for (let mark = marks.exec(text); mark !== null; mark = marks.exec(text)) {
    const at = mark.index;
    if (at - start > LONGEST_OBJECT) break;
    if (mark[0] === '"') marks.lastIndex = endOfString(text, at);
    else if (mark[0] === "[" || mark[0] === "{") depth += 1;
    else if (mark[0] !== ",") depth -= 1;
    const isLast = depth === 0;
    if (!isLast && (depth > 1 || mark[0] !== ",")) continue;
    const item = text.slice(start, at);
    if (!isLast || start !== text.indexOf("[") + 1 || item.trim() !== "") yield item;
    if (isLast) return;
    start = at + 1;
  }
  throw new Misunderstood("a list does not end, or has an item that is too long");
}

/** The position after a string that begins at `start`; the end of the text if the string does not end. */
function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start + 1); quote !== -1; quote = text.indexOf('"', quote + 1)) {
    let before = quote;
    while (text[before - 1] === "\\") before -= 1;
    if ((quote - before) % 2 === 0) return quote + 1;
  }
  return text.length;
}
