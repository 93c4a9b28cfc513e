import { quoteArgument } from "../../util/process/shell.ts";
import { Secret } from "../../util/secret.ts";
import type { HostSpec } from "../schema/host-settings.ts";
import type { ClusterSpec } from "../types.ts";

/** A piece of a hook: what its author wrote, the value of a variable, or a reference that the shell resolves. */
export interface Piece {
  readonly kind: "written" | "value" | "reference";
  readonly text: string;
  /** The variable of a value. */
  readonly name?: string;
}

/** Values that need no protection, wherever they stand. */
const inert = /^[\w@%+=:,./~-]*$/;
const beforeCommand = /(?:^|(?<!\\)[\n;&|(])[ \t]*(?:(?:if|then|else|do)[ \t]+)?$/;

/** A variable of the shell, or an escaped character. Only names in capitals count: `pa$word` is more likely a password. */
const expansion = String.raw`\$[A-Z_][A-Z\d_]*\b|\$\{\w+\}|\\[^\n]`;
const inDouble = String.raw`(?:[^"$\\]|${expansion})*`;
const inWord = String.raw`[^\s'"$\\;&|<>()#]|(?<=\S)#|${expansion}|'[^']*'|"${inDouble}"`;

/** By the place of a value, those that give only text or arguments when the shell reads them, and leave its quotes as they were. */
const harmless: Readonly<Record<string, RegExp>> = {
  arguments: new RegExp(`^(?:${inWord}|[ \\t])*$`),
  assignment: new RegExp(`^(?:${inWord})*$`),
  '"': new RegExp(`^${inDouble}$`),
  "'": new RegExp(String.raw`^(?:[^']|'\\''|'"${inDouble}"')*$`),
  "<<": new RegExp(String.raw`^(?:[^$\\\n]|${expansion})*$`),
};

/** By the same places, the characters that the shell reads otherwise in a script than in a variable. */
const special: Readonly<Record<string, RegExp>> = {
  arguments: /['"$\\`;&|<>()#\n~{]/,
  assignment: /['"$\\`;&|<>()\s~{]/,
  '"': /["$\\`]/,
  "'": /'/,
  "<<": /[$\\`]/,
};

/**
 * The script of a hook. Values go into variables of the shell, which never reads those as code; one that stands in place of a command
 * is that command. Versions up to 0.3.0 pasted every value: harmless ones still are, and `onChanged` gets the names of those that
 * mean something else now. `undefined` if a value would end its here-document.
 */
export function scriptOf(pieces: readonly Piece[], onChanged: (name: string) => void): string | undefined {
  let [assignments, script] = ["", ""];
  for (const [index, { kind, text, name }] of pieces.entries()) {
    if (kind === "written" || inert.test(text)) {
      script += text;
      continue;
    }
    const { quote, literalUntil } = quotingAfter(script);
    if (text.split("\n").some((line) => line.replace(/^\t+/, "") === literalUntil)) return undefined;
    const isCommand = !quote && beforeCommand.test(script) && /^(?:$|[\s;&|)])/.test(pieces[index + 1]?.text ?? "");
    const place = quote ?? (/(?:^|[\s;&|(])\w+=\S*$/.test(script) ? "assignment" : "arguments");
    const isSpecial = name !== undefined && special[place]?.test(text);
    const isPasted = isSpecial && !/`|\$\(/.test(text) && harmless[place]?.test(text);
    if (isCommand || isPasted || literalUntil !== undefined) {
      script += text;
      continue;
    }
    if (isSpecial && quote !== "'") onChanged(name);
    if (kind === "value") assignments += `belt_value_${index}=${quoteArgument(text)}; `;
    const reference = kind === "value" ? `\${belt_value_${index}}` : text;
    script += quote === "'" ? `'"${reference}"'` : reference;
  }
  return assignments + script;
}

interface Quoting {
  /** What is open: a quote, `#` or `<<`. */
  readonly quote?: string | undefined;
  /** The last line of the open here-document, if the shell expands nothing in it. */
  readonly literalUntil?: string | undefined;
}

const inCode = /\\.|\$\(\([^()]*\)\)|(?<![^\s;&|(])#[^\n]*|<<-?[ \t]*((?:'[^']*'|"[^"]*"|[^\s;&|<>()'"])+)|['"`()\n]/gs;
const inQuotes: Readonly<Record<string, RegExp>> = { "'": /'/g, '"': /\\.|\$\(\([^()]*\)\)|\$\(|["`]/gs };

/** Where the beginning of a script leaves a shell. Source: POSIX XCU 2.2, 2.3 and 2.7.4. */
function quotingAfter(script: string): Quoting {
  const [open, documents]: [string[], string[]] = [[], []];
  for (let at = 0; ;) {
    const inner = open.at(-1) ?? "";
    const tokens = inQuotes[inner] ?? inCode;
    tokens.lastIndex = at;
    const [token, delimiter] = tokens.exec(script) ?? [];
    if (token === undefined) return { quote: inner in inQuotes ? inner : undefined };
    at = tokens.lastIndex;
    if (token.startsWith("#") && at === script.length) return { quote: "#" };
    if (delimiter !== undefined) documents.push(delimiter);
    else if (token === inner) open.pop();
    else if (/^(?:['"`]|\$?\()$/.test(token)) open.push(token.endsWith("(") ? ")" : token);
    for (const word of token === "\n" ? documents.splice(0) : []) {
      const last = word.replace(/['"\\]/g, "");
      const end = [...script.slice(at).matchAll(/^\t*(.*)\n/gm)].find(([, line]) => line === last);
      if (!end) return { quote: "<<", literalUntil: last === word ? undefined : last };
      at += end.index + end[0].length;
    }
  }
}

/** A host's hook that is not run as its text stands. The text still tells whether it has run, as in every version of belt. */
export class ScriptedHook extends Secret {
  readonly #script: string;

  constructor(text: string, script: string) {
    super(text);
    this.#script = script;
  }

  /** What the shell gets for any hook of a host. */
  static scriptOf(hook: Secret): string {
    return #script in hook ? hook.#script : hook.reveal();
  }
}

/** Gives the hooks of hosts their scripts, which are listed by the hooks' texts. */
export function withScripts(spec: ClusterSpec, scripts: ReadonlyMap<string, string>): ClusterSpec {
  if (scripts.size === 0) return spec;
  const scripted = (host: HostSpec): HostSpec => {
    const hooks = Object.entries(host.hooks).map(([name, hook]) => {
      const script = scripts.get(hook.reveal());
      return [name, script === undefined ? hook : new ScriptedHook(hook.reveal(), script)];
    });
    return { ...host, hooks: Object.fromEntries(hooks) };
  };
  const groups = Object.entries(spec.groupHosts ?? {}).map(([group, host]) => [group, scripted(host)]);
  return {
    ...spec,
    ...(spec.host && { host: scripted(spec.host) }),
    ...(spec.groupHosts && { groupHosts: Object.fromEntries(groups) }),
  };
}
