import { parse } from "yaml";
import { BeltError } from "../util/errors.ts";

/** What the settings of an earlier belt mean in a cluster file. */
export interface BeltSettings {
  /** Whole lines of a cluster file. */
  readonly lines: readonly string[];
  /** What was left out, and what the user has to do, one sentence each. */
  readonly notes: readonly string[];
}

/** The text of a cluster file without machines. */
export interface ConvertedConfig {
  readonly text: string;
  readonly notes: readonly string[];
}

type Environment = Readonly<Record<string, string | undefined>>;

/** The keys that mean the same today, with their block in a cluster file. */
const blocks = { region: "digitalocean", image: "digitalocean", ssh_user: "ssh" } as const;

/** The environment variable with the token, which DigitalOcean's own tools use too. */
const tokenVariable = "DIGITALOCEAN_ACCESS_TOKEN";

/**
 * Converts the `.belt/NAME/config.yaml` of an earlier belt, which always meant DigitalOcean, to a cluster file.
 *
 * @throws BeltError `state.damaged` if the text is not such a file.
 */
export function convertBeltConfig(name: string, text: string, env: Environment): ConvertedConfig {
  const { lines, notes } = readBeltSettings(text, env);
  // That belt allowed logins from anywhere; the cluster file requires the user to choose.
  const firewall = `firewall: { operators: ["\${OPERATORS}"] } # who may log in, such as your own address: 203.0.113.7/32`;
  const all = ["version: 1", `name: ${name}`, "provider: digitalocean", ...lines, firewall];
  return { text: `${all.join("\n")}\n`, notes };
}

/**
 * Reads settings as an earlier belt took them: from a file, with the keys under the driver's name or without it, and from variables
 * such as `DIGITALOCEAN_REGION`, which have priority. An access token is never copied.
 *
 * @throws BeltError `state.damaged` if the text is not such a file; never quotes it, because it may contain a token.
 */
export function readBeltSettings(text: string, env: Environment): BeltSettings {
  const config = readConfig(text);
  for (const key of Object.keys(blocks)) {
    const value = env[`DIGITALOCEAN_${key.toUpperCase()}`];
    if (value) config.set(key, value);
  }
  return {
    lines: ["digitalocean", "ssh"].flatMap((block) => {
      const own = Object.entries(blocks).flatMap(([key, its]) => {
        const value = its === block ? config.get(key) : undefined;
        return value === undefined ? [] : [`${key.replace("ssh_", "")}: ${quote(value)}`];
      });
      return own.length === 0 ? [] : [`${block}: { ${own.join(", ")} }`];
    }),
    notes: notesOf(config, env),
  };
}

/** The values by their keys, which may be written with hyphens or underscores. Keys without a value count as absent. */
function readConfig(text: string): Map<string, string> {
  try {
    const entries = entriesOf(parse(text, { schema: "failsafe", logLevel: "silent" }));
    const own = entriesOf(entries.find(([key]) => key === "digitalocean")?.[1] ?? Object.fromEntries(entries));
    if (own.every((entry): entry is [string, string | null] => entry[1] === null || typeof entry[1] === "string"))
      return new Map(own.flatMap(([key, value]) => (value ? [[key.replaceAll("-", "_"), value]] : [])));
  } catch {
    // reported below without the parser's message, which would quote the file
  }
  throw new BeltError(
    "state.damaged",
    "the file is not a config.yaml of an earlier belt, which has keys such as region and image",
    {
      hint: "Write a cluster file instead: belt template show do-small > cluster.yml",
    },
  );
}

/** @throws TypeError for what is no map. */
function entriesOf(value: unknown): [string, unknown][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw new TypeError("no map");
  return Object.entries(value);
}

function quote(value: string): string {
  return /^[a-z][a-z0-9-]*$/.test(value) && !/^(?:true|false|null)$/.test(value) ? value : JSON.stringify(value);
}

function notesOf(config: ReadonlyMap<string, string>, env: Environment): readonly string[] {
  const notes: string[] = [];
  if (config.has("access_token") && !env[tokenVariable])
    notes.push(`The access token was not copied: set ${tokenVariable} in the environment.`);
  const key = config.get("ssh_key_fingerprint");
  if (key !== undefined)
    notes.push(
      `The SSH key ${key} is not used: belt makes a key for each cluster. To log in with your own key too, add its public key file to ssh.authorizedKeys.`,
    );
  const known = new Set([...Object.keys(blocks), "access_token", "ssh_key_fingerprint"]);
  const others = [...config.keys()].filter((one) => !known.has(one));
  if (others.length > 0) notes.push(`These settings are no longer supported, and were ignored: ${others.join(", ")}.`);
  return notes;
}
