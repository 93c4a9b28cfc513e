import { BeltError } from "../../../util/errors.ts";

type Values = Readonly<Record<string, string | undefined>>;

const skipped = /(?:[ \t]*(?:#.*)?\n)*/y;
const assignment = /[ \t]*(?:export[ \t]+)?([A-Za-z_][\w.-]*)[ \t]*(=|$)/my;
const quoted = /[ \t]*(?:'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)")[ \t]*(?:#[^\n]*)?\n/sy;
const reference = String.raw`\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:(:?-)([^{}$]*))?\}|\{)`;
const inPlain = new RegExp(reference, "g");
const inQuotes = new RegExp(String.raw`${reference}|\\[nrt"\\$]`, "g");
const escapes: Values = { n: "\n", r: "\r", t: "\t" };

/** The most that Linux passes to a program in one variable, less its name. */
const longestValue = 120_000;

/**
 * The variables of an env file, read as Compose reads them. Node's own reader would cut a password at `#`, and skip bad lines.
 *
 * @param lookUp the value of a variable that a line refers to, given those that the file has set before.
 * @throws BeltError `usage.invalid` with the line, and never with a value.
 */
export function readEnvFile(
  file: string,
  content: string,
  lookUp: (name: string, own: ReadonlyMap<string, string>) => string | undefined,
): ReadonlyMap<string, string> {
  const text = `${content.replaceAll("\r\n", "\n")}\n`;
  const own = new Map<string, string>();
  let [at, start] = [0, 0];
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match) at = pattern.lastIndex;
    return match;
  };
  const fail = (message: string, hint: string): never => {
    throw new BeltError("usage.invalid", `${file}:${text.slice(0, start).split("\n").length}: ${message}`, { hint });
  };
  const expand = (key: string, value: string, pattern: RegExp): string => {
    let length = 0;
    return value.replace(pattern, (whole: string, bare?: string, braced?: string, how?: string, fallback?: string) => {
      if (whole.startsWith("\\")) return escapes[whole.slice(1)] ?? whole.slice(1);
      if (whole === "$$") return "$";
      const found = lookUp(bare ?? braced ?? "", own);
      const result = found === undefined || (found === "" && how === ":-") ? fallback : found;
      length += result?.length ?? 0;
      if (length > longestValue) fail(`the value of ${key} is too long`, "Put it into a secret or a config.");
      return (
        result ??
        fail(`the value of ${key} has a $ that names no set variable`, "To keep the $, put the value in single quotes.")
      );
    });
  };
  const readValue = (key: string): string => {
    const [, single, double] = take(quoted) ?? [];
    if (single !== undefined || double !== undefined) return single ?? expand(key, double ?? "", inQuotes);
    const plain = (take(/[^\n]*/y)?.[0] ?? "")
      .split(/[ \t]#/, 1)
      .join("")
      .trim();
    if (/^["']/.test(plain))
      fail(`the value of ${key} does not end with its quote`, "Put the whole value in one pair of quotes.");
    return expand(key, plain, inPlain);
  };
  for (take(skipped); at < text.length; take(skipped)) {
    start = at;
    const [, key = "", equals] = take(assignment) ?? fail("this is not NAME=VALUE", "Begin a comment with #.");
    if (/^(?:LD|DYLD)_/.test(key))
      fail(`${key} would change the docker client itself`, "Write its value into the Compose file.");
    if (!equals) continue; // its value comes from the environment
    const value = readValue(key);
    if (value.length > longestValue || value.includes("\0"))
      fail(`the value of ${key} is too long, or no text`, "Put it into a secret or a config.");
    own.set(key, value);
  }
  return own;
}
