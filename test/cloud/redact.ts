import { isIPv6 } from "node:net";
import { homedir } from "node:os";
import { credentialsIn, hidingCredentials } from "../../src/util/credentials.ts";
import type { TestOptions } from "./options.ts";

/** The names of settings that say where and on what the test ran, which a bug report needs. */
const harmless = /(^|_)(region|region_name|location|zones|size|otherSizes|image)$/i;

/** What tells accounts and people apart by its form. */
const forms: readonly (readonly [RegExp, string])[] = [
  [/\b(?:ssh|ecdsa)-\S+ AAAA\S+/g, "[key]"],
  [/\barn:[^\s"']+/g, "[id]"],
  [/[\w.+-]+@[\w-]+(?:\.[\w-]+)+/g, "[email]"],
  // Azure's subscriptions and tenants, OpenStack's projects and users, AWS's accounts.
  [/[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}|(?<!\w)\d{12}(?!\w)/gi, "[id]"],
  [/(?<!\d)\d{1,3}(?:\.\d{1,3}){3}(?!\d)/g, "[address]"],
];

/** A function that takes credentials, keys, addresses and the ids of accounts out of a text. */
export function redacting(
  { plugin, operators, sets }: Pick<TestOptions, "operators" | "plugin" | "sets">,
  env: Readonly<Record<string, string | undefined>>,
): (text: string) => string {
  const { credentials = [], settings = [], personal = [] } = plugin.account ?? {};
  const hideCredentials = hidingCredentials([...credentialsIn(env), ...credentials.flatMap((name) => env[name] ?? [])]);
  const named = [...[...settings, ...personal].map((name) => [name, env[name] ?? ""] as const), ...sets];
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
