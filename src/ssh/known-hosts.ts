import { type Clock, systemClock } from "../util/async/clock.ts";
import { Gathering } from "../util/async/concurrency.ts";
import { BeltError } from "../util/errors.ts";
import { fileVersion, readTextIfThere, writeFileAtomic } from "../util/fs/files.ts";
import { isReadOnly } from "../util/read-only.ts";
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

/** A long file is written less often, so that the bytes written per second do not grow with it. */
const [linesPerMs, leastWaitMs] = [20, 15];

/** The file as it was read. */
interface Known {
  readonly version: string | undefined;
  readonly lines: readonly Line[];
  readonly byAlias: Map<string, readonly Entry[]>;
}

function knownFrom(lines: readonly Line[], version: string | undefined): Known {
  const byAlias: Known["byAlias"] = new Map();
  for (const line of lines)
    if (line.kind === "entry") for (const host of line.hosts) byAlias.set(host, [...(byAlias.get(host) ?? []), line]);
  return { version, lines, byAlias };
}

/** Opens a known_hosts file, which is created at the first pin. Changes run one after another, and each is atomic. */
export function openKnownHosts(file: string, clock: Clock = systemClock): KnownHosts {
  let known: Known | undefined;
  /** The file is parsed again only if somebody else has changed it. */
  const read = async (): Promise<Known> => {
    const version = await fileVersion(file);
    if (!known || known.version !== version)
      known = knownFrom(parseLines((await readTextIfThere(file)) ?? ""), version);
    return known;
  };
  let reading: Promise<Known> | undefined;
  /** Parallel requests share one look at the file: a command may ask for many machines at once. */
  const readTogether = (): Promise<Known> => {
    reading ??= read().finally(() => {
      reading = undefined;
    });
    return reading;
  };
  /** Changes that come while the file is being written, or waits to be, are saved together; the last one for an alias wins. */
  const save = async (all: readonly (readonly [alias: string, entries: readonly Entry[]])[]): Promise<void> => {
    const { lines, byAlias } = await read();
    const entries = new Map(
      [...new Map(all)].filter(([alias, own]) => textOf(own) !== textOf(byAlias.get(alias) ?? [])),
    );
    if (entries.size === 0) return;
    const after = [...without(lines, entries), ...[...entries.values()].flat()];
    const text = textOf(after);
    if (!isReadOnly()) await writeFileAtomic(file, text, 0o600); // a dry run keeps its pins in memory
    const version = await fileVersion(file);
    for (const [alias, own] of entries) byAlias.set(alias, own);
    // Another process may have replaced it since.
    known = isReadOnly() || (await readTextIfThere(file)) === text ? { lines: after, byAlias, version } : undefined;
    reading = undefined; // it may have started before the change
  };
  const changes = new Gathering(save, async () => {
    const waitMs = (known?.lines.length ?? 0) / linesPerMs;
    if (waitMs >= leastWaitMs) await clock.sleep(waitMs, new AbortController().signal);
  });
  const change: KnownHosts["pin"] = async (alias, keys, bootstrapKeys = []) => {
    const own = keys.map((key) => entryOf(alias, key, false));
    await changes.add([[alias, [...own, ...bootstrapKeys.map((key) => entryOf(alias, key, true))]]]);
  };
  const entriesOf = async (alias: string): Promise<readonly Entry[]> => (await readTogether()).byAlias.get(alias) ?? [];
  return {
    keysOf: async (alias) => (await entriesOf(alias)).map(({ key }) => key),
    bootstrapKeysOf: async (alias) =>
      (await entriesOf(alias)).flatMap(({ key, isBootstrap }) => (isBootstrap ? [key] : [])),
    pin: change,
    pinFor: async (alias, id, key) => await changes.add([[alias, [{ ...entryOf(alias, key, false), id }]]]),
    idOf: async (alias) => (await entriesOf(alias))[0]?.id,
    forget: (alias) => change(alias, []),
  };
}

/** The ids of the machines that the text of a known_hosts file has keys for. */
export function pinnedIds(text: string): ReadonlySet<string> {
  return new Set(parseLines(text).flatMap((line) => (line.kind === "entry" && line.id) || []));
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
