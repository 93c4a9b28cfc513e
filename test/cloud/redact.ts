import { isIPv6 } from "node:net";
import { homedir } from "node:os";
import { credentialsIn, hidingCredentials } from "../../src/util/credentials.ts";
import { blockOf } from "./files.ts";
import type { TestOptions } from "./options.ts";

type Secretive = Pick<TestOptions, "operators" | "plugin" | "sets">;
type Env = Readonly<Record<string, string | undefined>>;

/** The names of settings that say where and how the test ran, which a bug report needs. */
const harmless = /(^|_)(region|region_name|location|zones|size|otherSizes|image|interface|type|source)$/i;

/** What tells accounts and people apart by its form. */
const forms: readonly (readonly [RegExp, string])[] = [
  [/\b(?:ssh|ecdsa)-\S+ AAAA\S+/g, "[key]"],
  [/(?<=\bhttps?:\/\/)[^\s/]+/g, "[host]"],
  [/\barn:[^\s"']+/g, "[id]"],
  [/[\w.+-]+@[\w-]+(?:\.[\w-]+)+/g, "[email]"],
  // Azure's subscriptions and tenants, OpenStack's projects and users, AWS's accounts.
  [/[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}|(?<!\w)\d{12}(?!\w)/gi, "[id]"],
  [/(?<!\d)\d{1,3}(?:\.\d{1,3}){3}(?!\d)/g, "[address]"],
];

/** A function that takes credentials, keys, addresses and the ids of accounts out of a text. */
export async function redacting(options: Secretive, env: Env): Promise<(text: string) => string> {
  const { plugin, operators, sets } = options;
  const { credentials = [], settings = [], personal = [] } = plugin.account ?? {};
  const hideCredentials = hidingCredentials([...credentialsIn(env), ...credentials.flatMap((name) => env[name] ?? [])]);
  const variables = [...settings, ...personal].map((name) => [name, env[name] ?? ""] as const);
  const named = [...variables, ...sets, ...(await loginInFiles(options, env))];
  const own = named.flatMap(([name, value]) => (harmless.test(name) ? [] : wordsIn(value)));
  const patterns = [...own, ...operators, homedir()]
    .filter((value) => value.length > 2)
    .sort((a, b) => b.length - a.length)
    .map((value) => new RegExp(`(?<![a-z0-9])${RegExp.escape(value)}(?![a-z0-9])`, "gi"));
  return (text) => {
    const rest = patterns.reduce((left, pattern) => left.replace(pattern, "[hidden]"), hideCredentials(text));
    return forms
      .reduce((left, [form, stand]) => left.replace(form, stand), rest)
      .replace(/[0-9a-f]*(?::[0-9a-f]*){2,}/gi, (word) => (isIPv6(word.replace(/(?<!:):$/, "")) ? "[address]" : word));
  };
}

/** A message may have one item of a list, or only the host of a URL. */
function wordsIn(value: string): readonly string[] {
  if (/^(true|false)$/.test(value)) return [];
  return [value, ...value.split(/[[\]{},"']/).map((item) => item.trim()), URL.parse(value)?.hostname ?? ""];
}

/** The parts of a login that the provider reads from this host's files, such as a user's name. */
async function loginInFiles(options: Secretive, env: Env): Promise<readonly (readonly [string, string])[]> {
  try {
    const login = await options.plugin.account?.handOver?.(env, blockOf(options));
    return Object.entries(login?.variables ?? {}).flatMap(([name, value]) => textsIn(name, parsedIfJson(value)));
  } catch {
    return []; // there is none
  }
}

function parsedIfJson(text: string): unknown {
  return text.startsWith("{") ? JSON.parse(text) : text;
}

function textsIn(name: string, value: unknown): readonly (readonly [string, string])[] {
  if (typeof value === "string") return [[name, value]];
  return Object.entries(value ?? {}).flatMap(([key, inner]) => textsIn(key, inner));
}
