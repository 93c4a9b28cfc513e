import { Gathering } from "../util/async/concurrency.ts";
import { BeltError } from "../util/errors.ts";
import { readTextIfThere, writeFileAtomic } from "../util/fs/files.ts";
import { parsePublicKey, publicKeyLine } from "./public-key.ts";

/**
 * A file of pinned host keys in OpenSSH's known_hosts format (sshd(8)). Machines are listed by alias, because addresses are
 * reused by other machines; plain ssh finds them with HostKeyAlias.
 */
export interface KnownHosts {
  /** The keys pinned for an alias, each `ssh-ed25519 AAAA…`. */
  keysOf(alias: string): Promise<readonly string[]>;
  /** Those keys that reached the machine in a way that others can read, and must be replaced. */
  bootstrapKeysOf(alias: string): Promise<readonly string[]>;
  /** Makes these the only keys of the alias. @throws BeltError `internal` for an invalid public key. */
  pin(alias: string, keys: readonly string[], bootstrapKeys?: readonly string[]): Promise<void>;
  /** Makes this the only key of the alias, and notes the id of the machine that has it. */
  pinFor(alias: string, id: string, key: string): Promise<void>;
  /** The id of the machine that the alias is pinned for, if that was noted. */
  idOf(alias: string): Promise<string | undefined>;
  /** Removes all keys of the alias, if there are any. */
  forget(alias: string): Promise<void>;
}

/** Opens a known_hosts file, which is created at the first pin. Changes run one after another, and each is atomic. */
export function openKnownHosts(file: string): KnownHosts {
  const read = async (): Promise<readonly Line[]> => parseLines((await readTextIfThere(file)) ?? "");
  let reading: Promise<readonly Line[]> | undefined;
  /** Parallel requests share one reading of the file: a command may ask for many machines at once. */
  const readTogether = (): Promise<readonly Line[]> => {
    reading ??= read().finally(() => {
      reading = undefined;
    });
    return reading;
  };
  /** Changes made while the file is being written are saved together; the last one for an alias wins. */
  const changes = new Gathering<readonly [alias: string, entries: readonly Line[]]>(async (all) => {
    const entries = new Map(all);
    const before = await read();
    const after = [...without(before, entries), ...[...entries.values()].flat()];
    if (textOf(after) !== textOf(before)) await writeFileAtomic(file, textOf(after), 0o600);
    reading = undefined; // it may have started before the change
  });
  const change: KnownHosts["pin"] = async (alias, keys, bootstrapKeys = []) => {
    const own = keys.map((key) => entryOf(alias, key, false));
    await changes.add([[alias, [...own, ...bootstrapKeys.map((key) => entryOf(alias, key, true))]]]);
  };
  const entriesOf = async (alias: string): Promise<readonly Entry[]> =>
    (await readTogether()).flatMap((line) => (line.kind === "entry" && line.hosts.includes(alias) ? [line] : []));
  return {
    keysOf: async (alias) => (await entriesOf(alias)).map(({ key }) => key),
    bootstrapKeysOf: async (alias) =>
      (await entriesOf(alias)).flatMap(({ key, isBootstrap }) => (isBootstrap ? [key] : [])),
    pin: change,
    pinFor: (alias, id, key) => changes.add([[alias, [{ ...entryOf(alias, key, false), id }]]]),
    idOf: async (alias) => (await entriesOf(alias))[0]?.id,
    forget: (alias) => change(alias, []),
  };
}

/** A key with its hosts, or a line that is not interpreted (comments, markers, hashed hosts) and kept unchanged. */
type Line = Entry | { readonly kind: "other"; readonly text: string };

interface Entry {
  readonly kind: "entry";
  readonly hosts: readonly string[];
  readonly key: string;
  readonly isBootstrap: boolean;
  readonly id?: string | undefined;
}

/** The comment of a bootstrap key. */
const bootstrapMark = "bootstrap";

function parseLines(text: string): readonly Line[] {
  return text.split("\n").flatMap((line): readonly Line[] => {
    if (line.trim() === "") return [];
    const [, hosts = "", rest = ""] = /^(\S+)[ \t]+(.*)$/.exec(line.trim()) ?? [];
    const key = /^[#@|]/.test(hosts) ? undefined : parsePublicKey(rest);
    if (!key) return [{ kind: "other", text: line }];
    const isBootstrap = key.comment === bootstrapMark;
    const id = /^machine=(.+)$/.exec(key.comment ?? "")?.[1];
    return [{ kind: "entry", hosts: hosts.split(","), key: publicKeyLine(key), isBootstrap, id }];
  });
}

function entryOf(alias: string, keyText: string, isBootstrap: boolean): Entry {
  const key = parsePublicKey(keyText);
  if (!key || !/^[A-Za-z0-9][A-Za-z0-9._:-]*$/.test(alias))
    throw new BeltError("internal", `cannot pin the host key of ${alias}: ${key ? "bad name" : "not a public key"}`);
  return { kind: "entry", hosts: [alias], key: publicKeyLine(key), isBootstrap };
}

function without(lines: readonly Line[], aliases: ReadonlyMap<string, unknown>): readonly Line[] {
  return lines.flatMap((line): readonly Line[] => {
    if (line.kind === "other" || !line.hosts.some((host) => aliases.has(host))) return [line];
    const hosts = line.hosts.filter((host) => !aliases.has(host));
    return hosts.length === 0 ? [] : [{ ...line, hosts }];
  });
}

function textOf(lines: readonly Line[]): string {
  return lines.map((line) => `${line.kind === "entry" ? entryText(line) : line.text}\n`).join("");
}

function entryText({ hosts, key, isBootstrap, id }: Entry): string {
  if (id !== undefined) return `${hosts.join(",")} ${key} machine=${id.replace(/[\r\n]/g, "")}`;
  return `${hosts.join(",")} ${key}${isBootstrap ? ` ${bootstrapMark}` : ""}`;
}
