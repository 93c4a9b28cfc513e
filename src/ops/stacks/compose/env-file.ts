import { BeltError } from "../../../util/errors.ts";
import { type LookUp, longestValue, substitute } from "./substitute.ts";

/** One variable of an env file. */
export interface EnvVariable {
  readonly value: string;
  readonly line: number;
  /** Set if a part of the value is lost, so that it must not be deployed. */
  readonly loss?: BeltError | undefined;
}

/** What an env file sets. */
export interface EnvFile {
  readonly variables: ReadonlyMap<string, EnvVariable>;
  /** Each with its file and line, and never with a value. */
  readonly warnings: readonly string[];
}

/** The variables around an env file: those that win over its own, and those that its own replace. */
export interface Surroundings {
  readonly above: LookUp;
  readonly below?: EnvFile["variables"];
}

/** The largest env file that is read. */
export const mostEnvFileBytes = 2 ** 20;

const blanks = String.raw`\t\v\f\r \x85\xA0`;
const skipped = /\p{White_Space}+|#[^\n]*/uy;
const exported = new RegExp(String.raw`export(?=\s)(?![ \t]*=)[${blanks}]*`, "y");
const named = new RegExp(String.raw`([\p{L}\p{N}_.[\]${blanks}-]*)([=:]|(?=\n)|$)`, "uy");
const gap = new RegExp(`[${blanks}]*`, "y");
const valueEnd = /\s*(?:#|\n|$)|[ \t]+(?:export[ \t]+)?[\w.-]+=/y;
const doubleQuoted = /"([^"\\]*(?:\\.[^"\\]*)*)"/sy;
const singleQuoted = /'([^'\\]*(?:\\.[^'\\]*)*)'/sy;
/** As in 'C:\data\', where Compose sees an escaped quote. */
const endsInBackslash = /'([^']*(?<!\\)(?:\\\\)*\\)'(?=[ \t\r]*(?:#|\n|$))/y;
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
 * Reads an env file as Docker Compose does, except where that is hardly what its author meant. It warns of each such place.
 *
 * @throws BeltError `usage.invalid` with the line, and never with a value.
 */
export function readEnvFile(file: string, text: string, around: Surroundings): EnvFile {
  try {
    return parse(file, text, around, "meant");
  } catch (error) {
    // Only the rest of the file shows whether a \' at the end of a line closes its value.
    try {
      return parse(file, text, around, "escaped-quotes");
    } catch {
      throw error;
    }
  }
}

/** The variables that Docker Compose itself finds in an env file. @throws BeltError `usage.invalid` */
export function readAsCompose(file: string, text: string, around: Surroundings): Pick<EnvFile, "variables"> {
  return parse(file, text, around, "compose");
}

type Dialect = "meant" | "escaped-quotes" | "compose";

function parse(file: string, text: string, { above, below }: Surroundings, dialect: Dialect): EnvFile {
  const variables = new Map<string, EnvVariable>();
  let loss: BeltError | undefined;
  const warnings = new Set<string>();
  let [at, counted, line] = [0, 0, 1];
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match) at = pattern.lastIndex;
    return match;
  };
  const warn = (key: string, how: string): void =>
    void warnings.add(`${file}:${line}: Docker Compose reads ${key} differently from belt: it ${how}.`);
  const refusal = (message: string, hint: string): BeltError =>
    new BeltError("usage.invalid", `${file}:${line}: ${message}`, { reason: "bad-file", hint });
  const fail = (message: string, hint: string): never => {
    throw refusal(message, hint);
  };
  const choose = (key: string, meant: string, ofCompose: string, how: string): string => {
    if (meant !== ofCompose) warn(key, how);
    return dialect === "compose" ? ofCompose : meant;
  };
  const lookUp: LookUp = (name) => {
    if (above(name) !== undefined) return above(name);
    const found = variables.get(name) ?? below?.get(name);
    loss ??= found?.loss;
    return found?.value;
  };
  const expand = (key: string, raw: string): string => {
    const { value, unset, fault } = substitute(key, raw, lookUp);
    const keep = "To keep a $, put the value in single quotes.";
    if (fault !== undefined)
      fail(`the value of ${key} ${fault}`, `Correct the value, or set the variable that it requires. ${keep}`);
    for (const name of unset)
      loss ??=
        name === undefined
          ? refusal(`the value of ${key} has a $ that names no set variable`, keep)
          : refusal(
              `the value of ${key} needs ${name}, which is not set`,
              `Set ${name}, or write \${${name}:-} if it may be empty. ${keep}`,
            );
    return value;
  };
  const readPlain = (key: string, before: string): string => {
    const rest = take(/[^\n]*/y)?.[0] ?? "";
    const [meant = ""] = (before + rest).split(/[ \t]#/, 1);
    const how = "takes the comment or the spaces as part of the value. Put the value in quotes";
    const ofCompose = trimEnd(rest.split(" #", 1).join(""));
    const endsInBraces = substitute(key, meant, () => "set").fault !== undefined;
    return expand(key, endsInBraces ? ofCompose : choose(key, meant.trim(), ofCompose, how));
  };
  const readQuoted = (key: string, isDouble: boolean): string => {
    const hint = "Put the whole value in one pair of quotes.";
    const literal = dialect === "meant" ? take(endsInBackslash) : null;
    if (literal) warn(key, "takes the last backslash as an escape of the closing quote");
    const [, written = ""] =
      literal ?? take(isDouble ? doubleQuoted : singleQuoted) ?? fail(`the value of ${key} has no closing quote`, hint);
    valueEnd.lastIndex = at;
    if (!valueEnd.test(text)) loss = refusal(`the value of ${key} continues after its closing quote`, hint);
    const raw = choose(
      key,
      written.replaceAll("\r\n", "\n"),
      written,
      "keeps the carriage returns of Windows line ends",
    );
    if (!isDouble) return raw.replace(/\\./gs, (pair) => (pair === "\\'" ? "'" : pair));
    const how = "takes a backslash there as an escape. Put the value in single quotes";
    return expand(key, choose(key, unescaped(raw), unescapedByCompose(raw), how));
  };
  while (at < text.length) {
    if (take(skipped)) continue;
    for (; counted < at; counted++) if (text[counted] === "\n") line++;
    take(exported);
    const [, name, separator] = take(named) ?? [];
    const key = trimEnd(name ?? "");
    const isLastWords = !separator && at === text.length;
    if (name === undefined || key.includes(" ")) {
      loss = refusal("this is not NAME=VALUE", "Begin a comment with #.");
      if (name === undefined || !isLastWords) throw loss;
      // Compose passes over such a last line, which may be an assignment without its =.
      if (dialect !== "compose") variables.set(key.split(" ", 1).join(""), { value: "", line, loss });
    }
    if (!separator) continue; // its value comes from the environment
    loss = undefined;
    const before = take(gap)?.[0] ?? "";
    const quote = text[at];
    const value = quote === '"' || quote === "'" ? readQuoted(key, quote === '"') : readPlain(key, before);
    if (value.length > longestValue || value.includes("\0"))
      fail(`the value of ${key} is too long, or contains a NUL byte`, "Put it into a secret or a config.");
    if (key !== "") variables.set(key, { value, line, loss });
  }
  return { variables, warnings: [...warnings] };
}

/** The text between double quotes, with `\$` as `$$`. A plain default has only the escapes that it has in a shell. */
function unescaped(raw: string): string {
  return raw.replace(/\\([nrt$"\\])|\$\$|\$(?=\\\$)|\$\{\w+:?-[^{}$]*\}/g, (whole: string, letter?: string) => {
    if (letter !== undefined) return escapes[letter] ?? letter;
    return whole === "$" ? "$$" : whole.replace(/\\(["\\])/g, "$1");
  });
}

/** Compose has more escapes, which spoil "C:\bin", and drops the 0 of an octal one that it cannot read. */
function unescapedByCompose(raw: string): string {
  return raw.replace(/\\(?:0(\d{0,3})|([abfnrtv$"\\]))/g, (whole: string, digits?: string, letter = "") => {
    if (digits === undefined) return escapes[letter] ?? letter;
    if (digits === "000") return whole; // no variable can hold a NUL
    return /^[0-3][0-7]{2}$/.test(digits) ? String.fromCharCode(Number.parseInt(digits, 8)) : `\\${digits}`;
  });
}

function trimEnd(text: string): string {
  return text.replace(/(?<!\p{White_Space})\p{White_Space}+$/u, "");
}
