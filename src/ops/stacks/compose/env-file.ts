import { BeltError } from "../../../util/errors.ts";
import { type LookUp, longestValue, substitute, unsetText } from "./substitute.ts";

/** What an env file sets. */
export interface EnvFile {
  readonly variables: ReadonlyMap<string, { readonly value: string; readonly line: number }>;
  /** Each with its file and line, and never with a value. */
  readonly warnings: readonly string[];
}

/** The variables around an env file: those that win over its own, and those that its own replace. */
export interface Surroundings {
  readonly above: LookUp;
  readonly below?: LookUp;
}

/** The largest env file that is read. */
export const mostEnvFileBytes = 2 ** 20;

const blanks = String.raw`\t\v\f\r \x85\xA0`;
const skipped = /\p{White_Space}+|#[^\n]*/uy;
const exported = new RegExp(String.raw`export(?=\s)[${blanks}]*`, "y");
const named = new RegExp(String.raw`([\p{L}\p{N}_.[\]${blanks}-]*)([=:]|(?=\n)|$)`, "uy");
const gap = new RegExp(`[${blanks}]*`, "y");
const lineEnd = /[ \t\r]*(?:#|\n|$)/y;
const doubleQuoted = /"([^"\\]*(?:\\.[^"\\]*)*)"/sy;
const singleQuoted = { compose: /'([^'\\]*(?:\\.[^'\\]*)*)'/sy, shell: /'([^']*)'/y };
/** An escape that few know of, as in "C:\bin", or one next to or inside a variable. */
const rareEscape = /(?<!\\)(?:\\\\)*\\[abfv0]|\$\\\$|\$\{\w+:?-[^\\{}$]*\\/;
const escapes: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  $: "$$",
};

/**
 * Reads an env file as Docker Compose does, and warns where that is hardly what its author meant.
 *
 * @throws BeltError `usage.invalid` with the line, and never with a value.
 */
export function readEnvFile(file: string, text: string, around: Surroundings): EnvFile {
  try {
    return parse(file, text, around, "compose");
  } catch (error) {
    // Compose trips over 'C:\data\', and over a $ in some comments. A shell does not, and such files are harmless.
    try {
      return parse(file, text, around, "shell");
    } catch {
      throw error;
    }
  }
}

function parse(file: string, text: string, { above, below }: Surroundings, dialect: "compose" | "shell"): EnvFile {
  const variables = new Map<string, { value: string; line: number }>();
  const warnings = new Set<string>();
  let [at, counted, line] = [0, 0, 1];
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match) at = pattern.lastIndex;
    return match;
  };
  const warn = (message: string): void => void warnings.add(`${file}:${line}: ${message}`);
  const fail = (message: string, hint: string): never => {
    throw new BeltError("usage.invalid", `${file}:${line}: ${message}`, { hint });
  };
  const expand = (key: string, raw: string): string => {
    const lookUp: LookUp = (name) => above(name) ?? variables.get(name)?.value ?? below?.(name);
    const { value, unset, fault } = substitute(key, raw, lookUp);
    const keep = "To keep a $, put the value in single quotes.";
    if (fault !== undefined)
      fail(`the value of ${key} ${fault}`, `Correct the value, or set the variable that it requires. ${keep}`);
    for (const name of unset) warn(`in ${key}, ${unsetText(name)} ${keep}`);
    return value;
  };
  const readPlain = (key: string, before: string): string => {
    const rest = take(/[^\n]*/y)?.[0] ?? "";
    const meant = (before + rest)
      .split(/[ \t]#/, 1)
      .join("")
      .trim();
    const raw = dialect === "shell" ? meant : trimEnd(rest.split(" #", 1).join(""));
    if (raw !== meant)
      warn(`Compose takes the comment or the spaces after ${key} as part of its value. Put the value in quotes.`);
    return expand(key, raw);
  };
  const readQuoted = (key: string, isDouble: boolean): string => {
    const [, raw = ""] =
      take(isDouble ? doubleQuoted : singleQuoted[dialect]) ??
      fail(`the value of ${key} has no closing quote`, "Put the whole value in one pair of quotes.");
    lineEnd.lastIndex = at;
    if (!lineEnd.test(text)) warn(`the value of ${key} ends at its second quote, before the end of the line.`);
    if (raw.includes("\r\n")) warn(`the value of ${key} keeps the carriage returns of the file's Windows line ends.`);
    if (isDouble) {
      if (rareEscape.test(raw))
        warn(`a backslash in ${key} begins an escape. To keep it, put the value in single quotes.`);
      return expand(key, unescaped(raw));
    }
    if (dialect === "shell") return raw;
    if (/\\'[ \t\r]*(?:#|\n)/.test(raw)) warn(`the value of ${key} continues after \\', which is an escaped quote.`);
    return raw.replace(/\\./gs, (pair) => (pair === "\\'" ? "'" : pair));
  };
  while (at < text.length) {
    if (take(skipped)) continue;
    for (; counted < at; counted++) if (text[counted] === "\n") line++;
    take(exported);
    const [, name, separator] = take(named) ?? [];
    const key = trimEnd(name ?? "");
    const isLastWords = !separator && at === text.length;
    if (name === undefined || (key.includes(" ") && !isLastWords))
      fail("this is not NAME=VALUE", "Begin a comment with #.");
    if (key.includes(" ")) warn("this is not NAME=VALUE, and is ignored.");
    if (!separator) continue; // its value comes from the environment
    const before = take(gap)?.[0] ?? "";
    const quote = text[at];
    const value = quote === '"' || quote === "'" ? readQuoted(key, quote === '"') : readPlain(key, before);
    if (value.length > longestValue || value.includes("\0"))
      fail(`the value of ${key} is too long, or contains a NUL byte`, "Put it into a secret or a config.");
    if (key !== "") variables.set(key, { value, line });
  }
  return { variables, warnings: [...warnings] };
}

/** The text between double quotes, with `\$` as `$$`. Compose drops the 0 of an octal escape that it cannot read. */
function unescaped(raw: string): string {
  return raw.replace(/\\(?:0(\d{0,3})|([abfnrtv$"\\]))/g, (whole: string, digits?: string, letter = "") => {
    if (digits === undefined) return escapes[letter] ?? letter;
    if (digits === "000") return whole; // no variable can hold a NUL
    return /^[0-3][0-7]{2}$/.test(digits) ? String.fromCharCode(Number.parseInt(digits, 8)) : `\\${digits}`;
  });
}

function trimEnd(text: string): string {
  return text.replace(/(?<!\p{White_Space})\p{White_Space}+$/u, "");
}
