import type { MachineName } from "../names.ts";
import { RangeFault } from "./fault.ts";
import { type Item, type NumberRun, type Part, readItems } from "./grammar.ts";
import { naturalCompare } from "./natural-compare.ts";

/** The maximum number of names per call; larger ranges are rejected before anything is allocated. */
export const MAX_NAMES = 10_000;

/** The maximum length of a label in RFC 1123. */
const MAX_LABEL = 63;

/**
 * The machine names that a text stands for, in written order, without duplicates: `node[1:4]`, `node1..4`, `node[01:10]`,
 * `node[1,3,7:9]`, `node[0:10:2]`, `r[1:2]n[1:3]`, `{a,b}[1:2]`, and several of them separated by spaces or commas. Every name is
 * a lowercase RFC 1123 label.
 *
 * @throws RangeFault, a BeltError `usage.invalid`, with the text, a caret under the problem, and an explanation.
 */
export function parseRange(text: string): string[] {
  const items = readItems(text);
  let total = 0;
  for (const item of items) {
    total += countNames(item.parts);
    checkSize(text, item, total);
  }
  return [...new Set(items.flatMap((item) => namesOf(text, item)))];
}

/**
 * {@link parseRange} for several texts: keeps the order, drops duplicates.
 *
 * @throws RangeFault, also if there are too many names in total.
 */
export function parseRanges(texts: readonly string[]): string[] {
  const names = new Set<string>();
  for (const text of texts) {
    for (const name of parseRange(text)) names.add(name);
    if (names.size > MAX_NAMES) throw tooMany(text, 0);
  }
  return [...names];
}

/**
 * {@link parseRange} for new machines. It rejects a name that is only a number: that is a mistyped count or a split name, and as
 * a host name it would be read as an address.
 *
 * @throws RangeFault
 */
export function parseNewNames(text: string): string[] {
  const names = parseRange(text);
  for (const { start, parts } of readItems(text)) {
    const number = expandParts(parts).find((name) => /^[0-9]+$/.test(name));
    if (number === undefined) continue;
    const hint = `a machine's name needs a letter: node${number}, or node[1:4] for several`;
    throw new RangeFault(`"${number}" is only a number, not a name`, { text, at: start, hint });
  }
  return names;
}

/**
 * {@link parseNewNames} for one argument of a command line, where only commas separate names: a space is more likely a name that
 * cannot exist, such as `'web server'`, than two names in quotes.
 *
 * @throws RangeFault
 */
export function parseNewArgument(text: string): string[] {
  const names = parseNewNames(text);
  const items = readItems(text);
  for (const [index, { end }] of items.entries()) {
    const next = items[index + 1];
    if (next === undefined || text.slice(end, next.start).includes(",")) continue;
    const hint = `write several names without quotes, or with commas: ${names.slice(0, 2).join(",")}`;
    throw new RangeFault("a machine's name cannot contain spaces", { text, at: end, hint });
  }
  return names;
}

/**
 * The inverse of {@link parseRange}: these names in short form, in natural order, separated by commas without spaces, such as
 * `mg[0:2],node[1,3,7:9]`. Padding is kept and products are folded (`r[1:2]n[1:3]`).
 */
export function compressNames(names: Iterable<MachineName>): string {
  const sorted = [...new Set(names)].sort(naturalCompare);
  let rows: readonly Row[] = sorted.map((name) => name.split(NUMBER));
  const widest = rows.reduce((most, row) => Math.max(most, row.length), 0);
  for (let column = widest - 2; column > 0; column -= 2) rows = foldColumn(rows, column);
  return rows.map((row) => row.join("")).join(",");
}

function checkSize(text: string, item: Item, total: number): void {
  if (total > MAX_NAMES) throw tooMany(text, item.start);
  const length = longestName(item.parts);
  if (length <= MAX_LABEL) return;
  const hint = `a name has at most ${MAX_LABEL} characters (RFC 1123)`;
  throw new RangeFault(`the range expands to a name of ${length} characters`, { text, at: item.start, hint });
}

function tooMany(text: string, at: number): RangeFault {
  return new RangeFault(`the range expands to more than ${MAX_NAMES.toLocaleString("en-US")} names`, {
    text,
    at,
    hint: "name fewer machines at once",
  });
}

function namesOf(text: string, item: Item): readonly string[] {
  const names = expandParts(item.parts);
  const first = names.find((name) => name.startsWith("-"));
  if (first !== undefined) throw hyphen(text, item.start, `the name "${first}" begins with a hyphen`);
  const last = names.find((name) => name.endsWith("-"));
  if (last !== undefined) throw hyphen(text, item.end - 1, `the name "${last}" ends with a hyphen`);
  return names;
}

function hyphen(text: string, at: number, says: string): RangeFault {
  return new RangeFault(says, { text, at, hint: "a name begins and ends with a letter or a digit (RFC 1123)" });
}

/** A name split into alternating text and numbers: text in even columns, numbers (or brackets, once folded) in odd ones. */
type Row = readonly string[];

/** Numbers that a range can contain; longer ones stay text. */
const NUMBER = /((?<![0-9])[0-9]{1,15}(?![0-9]))/;

/** Merges all rows that differ only in this column. */
function foldColumn(rows: readonly Row[], column: number): readonly Row[] {
  const groups = new Map<string, { readonly row: Row; readonly numbers: string[] }>();
  for (const row of rows) {
    const number = row[column];
    const key = JSON.stringify(number === undefined ? row : row.with(column, ""));
    const group = groups.getOrInsertComputed(key, () => ({ row, numbers: [] }));
    if (number !== undefined) group.numbers.push(number);
  }
  return [...groups.values()].map(({ row, numbers }) =>
    numbers.length > 1 ? row.with(column, bracket(numbers)) : row,
  );
}

/**
 * Formats numbers in natural order as `[1,3,7:9]`. Numbers as wide as a padded one are grouped with it, so that no range mixes
 * widths.
 */
function bracket(numbers: readonly string[]): string {
  const paddedWidths = new Set(numbers.filter((number) => /^0./.test(number)).map((number) => number.length));
  const widthOf = (number: string): number => (paddedWidths.has(number.length) ? number.length : 0);
  const runs: { readonly first: string; last: string }[] = [];
  for (const width of new Set(numbers.map(widthOf))) {
    const from = runs.length;
    for (const number of numbers.filter((candidate) => widthOf(candidate) === width)) {
      const run = runs.length > from ? runs.at(-1) : undefined;
      if (run !== undefined && Number(run.last) + 1 === Number(number)) run.last = number;
      else runs.push({ first: number, last: number });
    }
  }
  runs.sort((a, b) => naturalCompare(a.first, b.first));
  return `[${runs.map((run) => (run.first === run.last ? run.first : `${run.first}:${run.last}`)).join(",")}]`;
}

/** Every name that these parts expand to, in written order; the product of all parts. */
export function expandParts(parts: readonly Part[]): string[] {
  return parts.reduce<string[]>(
    (heads, part) => {
      const tails = valuesOf(part);
      return heads.flatMap((head) => tails.map((tail) => head + tail));
    },
    [""],
  );
}

/** How many names {@link expandParts} would return, including duplicates; beyond exact integers it only means "too many". */
export function countNames(parts: readonly Part[]): number {
  return parts.reduce((product, part) => {
    if (part.kind === "text") return product;
    const sizes = part.kind === "numbers" ? part.runs.map(sizeOf) : part.options.map(countNames);
    return product * sum(sizes);
  }, 1);
}

/** The length of the longest name that {@link expandParts} would return. */
export function longestName(parts: readonly Part[]): number {
  return sum(
    parts.map((part) => {
      if (part.kind === "text") return part.text.length;
      return longest(part.kind === "either" ? part.options.map(longestName) : part.runs.map(lengthOfLast));
    }),
  );
}

function valuesOf(part: Part): readonly string[] {
  if (part.kind === "text") return [part.text];
  if (part.kind === "either") return part.options.flatMap(expandParts);
  return part.runs.flatMap((run) => Array.from({ length: sizeOf(run) }, (_, index) => numberAt(run, index)));
}

function sizeOf(run: NumberRun): number {
  return Math.floor((run.to - run.from) / run.step) + 1;
}

function lengthOfLast(run: NumberRun): number {
  return numberAt(run, sizeOf(run) - 1).length;
}

function numberAt(run: NumberRun, index: number): string {
  return String(run.from + index * run.step).padStart(run.width, "0");
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function longest(lengths: readonly number[]): number {
  return lengths.reduce((most, length) => Math.max(most, length), 0);
}

/** The beginning of a sentence about machines, in the right number: `mg1 is`, `mg[1:3] are`. */
export function subject(names: readonly string[], one: string, several: string): string {
  return `${compressNames(names)} ${new Set(names).size === 1 ? one : several}`;
}
