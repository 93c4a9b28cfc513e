import { RangeFault } from "./fault.ts";

/** One piece of a range: plain text, numbers in brackets (or around `..`), or alternatives in braces. */
export type Part =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "numbers"; readonly runs: readonly NumberRun[] }
  | { readonly kind: "either"; readonly options: readonly (readonly Part[])[] };

/** One of several ranges in a text; `start` and `end` are its offsets. */
export interface Item {
  readonly start: number;
  readonly end: number;
  readonly parts: readonly Part[];
}

/**
 * Parses a text with ranges separated by spaces or commas. Expands nothing.
 *
 * @throws RangeFault for everything that does not match the grammar.
 */
export function readItems(text: string): readonly Item[] {
  const cursor: Cursor = { text, at: 0 };
  skipSpaces(cursor);
  if (cursor.at === text.length)
    throw new RangeFault("the range is empty", { text, at: 0, hint: "write a name such as node1, or node[1:4]" });
  const items: Item[] = [];
  while (cursor.at < text.length) {
    items.push(readItem(cursor));
    skipSeparator(cursor);
  }
  return items;
}

function readItem(cursor: Cursor): Item {
  const start = cursor.at;
  const parts = readParts(cursor, undefined);
  if (parts.length === 0) refuse(cursor, "a name is missing before the comma");
  return { start, end: cursor.at, parts };
}

function skipSeparator(cursor: Cursor): void {
  skipSpaces(cursor);
  if (cursor.text[cursor.at] !== ",") return;
  const comma = cursor.at;
  cursor.at += 1;
  skipSpaces(cursor);
  if (cursor.at === cursor.text.length) refuse({ ...cursor, at: comma }, "a name is missing after the comma");
}

/**
 * Reads up to the end of the item or, if `brace` is the offset of an open brace, up to the comma or brace that ends the
 * alternative.
 */
function readParts(cursor: Cursor, brace: number | undefined): readonly Part[] {
  const parts: Part[] = [];
  for (;;) {
    const char = cursor.text[cursor.at];
    if (endsHere(cursor, char, brace)) return parts;
    if (char === "[") parts.push({ kind: "numbers", runs: readBracket(cursor) });
    else if (char === "{") parts.push(readBraces(cursor, brace));
    else if (char === ".") readDots(cursor, parts);
    else parts.push({ kind: "text", text: readText(cursor) });
  }
}

function endsHere(cursor: Cursor, char: string | undefined, brace: number | undefined): boolean {
  if (brace === undefined) return char === undefined || char === "," || startsSpace(char);
  if (char === undefined) refuse({ ...cursor, at: brace }, "this brace is never closed", "write {a,b}");
  if (startsSpace(char)) refuse(cursor, "spaces are not allowed inside braces", "write {a,b}");
  return char === "," || char === "}";
}

function readBraces(cursor: Cursor, outer: number | undefined): Part {
  const open = cursor.at;
  if (outer !== undefined) refuse(cursor, "braces cannot be nested", "write the alternatives side by side: {a,b,c}");
  const options: (readonly Part[])[] = [];
  do {
    cursor.at += 1;
    const option = readParts(cursor, open);
    if (option.length === 0) refuse(cursor, "an alternative is empty", "write {a,b}");
    options.push(option);
  } while (cursor.text[cursor.at] === ",");
  cursor.at += 1;
  return { kind: "either", options };
}

/** `node1..4`: the digits before the dots are removed from the preceding text. */
function readDots(cursor: Cursor, parts: Part[]): void {
  const last = parts.pop();
  const digits = last?.kind === "text" ? /[0-9]+$/.exec(last.text)?.[0] : undefined;
  if (!cursor.text.startsWith("..", cursor.at))
    refuse(cursor, "a machine's name cannot contain dots", "write node1..4 or node[1:4] for a range");
  if (last?.kind !== "text" || digits === undefined)
    refuse(cursor, "a number is missing before the dots", "write node1..4");
  const prefix = last.text.slice(0, -digits.length);
  if (prefix !== "") parts.push({ kind: "text", text: prefix });
  parts.push({ kind: "numbers", runs: [readDottedEnd(cursor, digits)] });
}

function readText(cursor: Cursor): string {
  const start = cursor.at;
  while (isNameChar(cursor.text[cursor.at])) cursor.at += 1;
  if (cursor.at === start) refuseChar(cursor);
  return cursor.text.slice(start, cursor.at);
}

function isNameChar(char: string | undefined): boolean {
  return char !== undefined && (isDigit(char) || (char >= "a" && char <= "z") || char === "-");
}

function refuseChar(cursor: Cursor): never {
  const char = String.fromCodePoint(cursor.text.codePointAt(cursor.at) ?? 0);
  if (char === "]" || char === "}")
    return refuse(cursor, `this ${char === "]" ? "bracket" : "brace"} has no opening counterpart`);
  if (char === ":") return refuse(cursor, "a colon is only allowed inside brackets", "write node[1:4]");
  if (char >= "A" && char <= "Z") {
    return refuse(
      cursor,
      `"${char}" is an uppercase letter`,
      `machine names are lowercase: ${cursor.text.trim().slice(0, 80).toLowerCase()}`,
    );
  }
  return refuse(
    cursor,
    `${JSON.stringify(char)} is not allowed in a machine's name`,
    "names consist of lowercase letters, digits and hyphens (RFC 1123)",
  );
}

/** Numbers from `from` to `to` inclusive, in steps of `step`, each padded with zeros to `width` digits (0: not padded). */
export interface NumberRun {
  readonly from: number;
  readonly to: number;
  readonly step: number;
  readonly width: number;
}

/** Numbers with more digits would not be exact. */
const MAX_DIGITS = 15;

/** Reads `[1,3,7:9]` or `[0:10:2]`, from the opening bracket to just after the closing one. */
export function readBracket(cursor: Cursor): readonly NumberRun[] {
  const open = cursor.at;
  const runs: NumberRun[] = [];
  if (cursor.text[open + 1] === "]") refuse(cursor, "these brackets are empty", "write [1:4]");
  do {
    cursor.at += 1;
    runs.push(readRun(cursor, open));
  } while (cursor.text[cursor.at] === ",");
  if (cursor.text[cursor.at] !== "]") refuseInBracket(cursor, open);
  cursor.at += 1;
  return runs;
}

/** Reads the `..4` in `node1..4`, from the first dot; `first` contains the digits before it. */
export function readDottedEnd(cursor: Cursor, first: string): NumberRun {
  const start = { text: cursor.text, at: cursor.at - first.length };
  cursor.at += 2;
  const last = readDigits(cursor);
  if (last === "") refuse(cursor, "a number is missing after the dots", "write node1..4");
  if (cursor.text[cursor.at] === ".")
    refuse(cursor, "a range with dots takes only a start and an end", "write node[0:10:2] for a step");
  return makeRun(start, { first, last, step: 1, mark: ".." });
}

function readRun(cursor: Cursor, open: number): NumberRun {
  const start = { text: cursor.text, at: cursor.at };
  const first = readNumber(cursor, open);
  if (cursor.text[cursor.at] !== ":") return makeRun(start, { first, last: first, step: 1, mark: ":" });
  cursor.at += 1;
  const last = readNumber(cursor, open);
  return makeRun(start, { first, last, step: readStep(cursor, open), mark: ":" });
}

function readStep(cursor: Cursor, open: number): number {
  if (cursor.text[cursor.at] !== ":") return 1;
  cursor.at += 1;
  const location = { ...cursor };
  const step = Number(readNumber(cursor, open));
  if (step === 0) refuse(location, "the step cannot be zero", "omit the step, or write 1 or more");
  return step;
}

function readNumber(cursor: Cursor, open: number): string {
  const location = { ...cursor };
  const digits = readDigits(cursor);
  if (digits === "") refuseInBracket(cursor, open);
  if (digits.length > MAX_DIGITS) refuse(location, `a number in a range has at most ${MAX_DIGITS} digits`);
  return digits;
}

function makeRun(
  location: Cursor,
  read: { readonly first: string; readonly last: string; readonly step: number; readonly mark: string },
): NumberRun {
  const { first, last, step, mark } = read;
  if (first.length > MAX_DIGITS || last.length > MAX_DIGITS) {
    refuse(location, `a number in a range has at most ${MAX_DIGITS} digits`);
  }
  const [from, to] = [Number(first), Number(last)];
  if (from > to) refuse(location, `"${first}${mark}${last}" runs backwards`, `write ${last}${mark}${first}`);
  const padded = isPadded(first) || isPadded(last);
  if (padded && first.length !== last.length) {
    const [a, b] = [first.padStart(last.length, "0"), last.padStart(first.length, "0")];
    refuse(
      location,
      `"${first}${mark}${last}" has different zero padding at its start and end`,
      `write ${a}${mark}${b}`,
    );
  }
  return { from, to, step, width: padded ? first.length : 0 };
}

function isPadded(digits: string): boolean {
  return digits.length > 1 && digits.startsWith("0");
}

function refuseInBracket(cursor: Cursor, open: number): never {
  const char = cursor.text[cursor.at];
  if (char === undefined) return refuse({ ...cursor, at: open }, "this bracket is never closed", "write node[1:4]");
  if (startsSpace(char)) return refuse(cursor, "spaces are not allowed inside brackets", "write [1,3,7:9]");
  if (char === "-" || char === ".") return refuse(cursor, `"${char}" is not allowed inside brackets`, "write [1:4]");
  if (char === ":" && cursor.text[cursor.at - 1] !== ":" && isDigit(cursor.text[cursor.at - 1])) {
    return refuse(cursor, "a range has at most two ends and a step", "write [0:10:2]");
  }
  if (char === "," || char === "]" || char === ":")
    return refuse(cursor, "a number is missing here", "write [1,3,7:9]");
  return refuse(
    cursor,
    `${JSON.stringify(char)} is not allowed inside brackets`,
    "brackets hold numbers; write {a,b} for words",
  );
}

/** A position in a text that is being parsed. */
export interface Cursor {
  readonly text: string;
  at: number;
}

/** Rejects the text, with the caret at the cursor. */
export function refuse(cursor: Cursor, says: string, hint?: string): never {
  throw new RangeFault(says, { text: cursor.text, at: cursor.at, ...(hint === undefined ? {} : { hint }) });
}

/** Skips spaces, tabs and line ends. */
export function skipSpaces(cursor: Cursor): void {
  while (startsSpace(cursor.text[cursor.at])) cursor.at += 1;
}

/** Reads zero or more digits. */
export function readDigits(cursor: Cursor): string {
  const start = cursor.at;
  while (isDigit(cursor.text[cursor.at])) cursor.at += 1;
  return cursor.text.slice(start, cursor.at);
}

/** Whether this is one of 0 to 9. */
export function isDigit(char: string | undefined): boolean {
  return char !== undefined && char >= "0" && char <= "9";
}

/** Whether this is a space, a tab or a line end. */
export function startsSpace(char: string | undefined): boolean {
  return char === " " || char === "\t" || char === "\n" || char === "\r";
}
