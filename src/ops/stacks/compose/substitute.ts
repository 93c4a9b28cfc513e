import { saysCredential } from "../../../util/credentials.ts";

/** The value of a variable; `undefined` if it is not set. */
export type LookUp = (name: string) => string | undefined;

/** A text with its variables replaced. */
export interface Substituted {
  readonly value: string;
  /** The variables that are not set and have no default, each as {@link shownName} gives it. */
  readonly unset: readonly (string | undefined)[];
  /** Why Compose refuses the text, as the end of a sentence about it. */
  readonly fault?: string;
}

/** The most that Linux passes to a program in one variable, less its name. */
export const longestValue = 120_000;

const deepest = 50;

/** Replaces the variables in the value of `key`, as Docker Compose does. */
export function substitute(key: string, text: string, lookUp: LookUp, depth = 0): Substituted {
  const references = /\$(?:\$|([A-Za-z_]\w*)|\{(?:([A-Za-z_]\w*)(?:\}|(:?[-+?])))?)/g;
  const unset: (string | undefined)[] = [];
  let [value, at] = ["", 0];
  const refuse = (fault: string): Substituted => ({ value, unset, fault });
  if (depth > deepest) return refuse("nests too many variables");
  for (let match = references.exec(text); match; match = references.exec(text)) {
    const [whole, bare, name = bare, operator] = match;
    value += text.slice(at, match.index);
    at = references.lastIndex;
    const end = operator === undefined ? at : closingBrace(text, at);
    if (whole === "${" || end < 0) return refuse("has a variable in braces that is malformed or not closed");
    const found = name === undefined ? "$" : lookUp(name);
    if (operator === undefined) {
      if (found === undefined) unset.push(shownName(key, text, match.index));
      value += found ?? "";
    } else {
      const isSet = operator.startsWith(":") ? Boolean(found) : found !== undefined;
      if (operator.endsWith("?") && !isSet) return refuse(`requires ${name}, which has no value`);
      const usesWord = isSet === operator.endsWith("+");
      const word = usesWord ? substitute(key, text.slice(at, end), lookUp, depth + 1) : undefined;
      if (word?.fault !== undefined) return refuse(word.fault);
      for (const inner of word?.unset ?? []) unset.push(inner);
      value += word?.value ?? found ?? "";
      at = end + 1;
      references.lastIndex = at;
    }
    if (value.length > longestValue) return refuse("is too long");
  }
  return { value: value + text.slice(at), unset };
}

/** The name of the variable whose `$` is at `index`; `undefined` if it may as well be a piece of a password, as in `pa$sword`. */
export function shownName(key: string, text: string, index: number): string | undefined {
  const [, brace, name = ""] = /^\$(\{?)(\w*)/.exec(text.slice(index)) ?? [];
  const signs = [saysCredential(key), /[A-Za-z\d]/.test(text[index - 1] ?? ""), !/^[A-Z_][A-Z\d_]{2,}$/.test(name)];
  return brace || signs.filter(Boolean).length < 2 ? name : undefined;
}

/** What to say about a variable that is not set, by its {@link shownName}. */
export function unsetText(name: string | undefined): string {
  return name === undefined
    ? "a $ begins the name of a variable that is not set, so that part of the value is dropped."
    : `${name} is not set, so it is replaced by an empty string.`;
}

/** Where a default ends, or -1. Compose overlooks the character after each `{`, and settles for the line's last `}`. */
function closingBrace(text: string, from: number): number {
  const marks = /\{[^\n]?|\}|\n/g;
  marks.lastIndex = from;
  let [open, last] = [1, -1];
  for (let mark = marks.exec(text); mark && mark[0] !== "\n"; mark = marks.exec(text)) {
    if (mark[0].endsWith("}")) last = marks.lastIndex - 1;
    open += mark[0] === "}" ? -1 : 1;
    if (open === 0) break;
  }
  return last < 0 ? text.indexOf("}", from) : last;
}
