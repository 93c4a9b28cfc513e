import type { Connection, ExecResult } from "../../ssh/connection.ts";
import { writeFile } from "../../ssh/write-file.ts";
import type { LocalSwarm } from "../../swarm/engine.ts";
import { engineState, shareEngineState } from "./inspect/engine-state.ts";
import type { HostFacts } from "./inspect/facts.ts";
import { type Script, scriptSource } from "./steps/script.ts";

/** Separates the answers of scripts that were sent together, and tells the exit code of the one before. */
const boundary = "belt-next ";

/** What a host answered to scripts that only read, by their source. */
export type Answers = ReadonlyMap<string, ExecResult>;

/** What was read from a host: a bootstrap that follows at once need not read it again. */
export interface HostReading {
  readonly facts: HostFacts;
  readonly answers: Answers;
  /** What its engine said, if it is in no swarm. */
  readonly outside?: LocalSwarm | undefined;
}

/** A connection that answers some scripts from memory, until something on the host changes. */
export interface ReadingAhead {
  readonly connection: Connection;
  /** All that was read ahead, for another connection to the same host. */
  readonly answers: Answers;
  /** Must be called before every change: whatever was read before it no longer counts. */
  readonly forget: () => void;
}

/**
 * A connection that sends scripts along with the first one, each of which only reads: all of them take one round trip and one
 * shell. Each answer is used once. What is in `before` was read a moment ago, and is not read again.
 */
export function readingAhead(
  connection: Connection,
  along: readonly Script[],
  before: Answers = new Map(),
): ReadingAhead {
  const sources = along.map(scriptSource).filter((source) => !before.has(source));
  const known = new Map(before);
  const answers = new Map<string, ExecResult>();
  let isFirst = true;
  const exec: Connection["exec"] = async (argv, options) => {
    const { stdin } = options;
    if (typeof stdin !== "string") return await connection.exec(argv, options);
    const key = keyOf(argv, stdin);
    const answer = known.get(key);
    if (answer) {
      known.delete(key);
      return answer;
    }
    if (!isFirst || key !== stdin) return await connection.exec(argv, options);
    isFirst = false;
    const more = sources.filter((source) => source !== stdin);
    if (more.length === 0) return await connection.exec(argv, options);
    const result = await connection.exec(argv, { ...options, stdin: together([stdin, ...more]) });
    const [own = result, ...others] = apart(result);
    for (const [index, source] of more.entries()) {
      const other = others[index];
      if (!other) continue;
      known.set(source, other);
      answers.set(source, other);
    }
    return own;
  };
  return { connection: withExec(connection, exec), answers, forget: () => known.clear() };
}

/** A connection that adds each script's answer to `answers`. For scripts that only read. */
export function recording(connection: Connection, answers: Map<string, ExecResult>): Connection {
  return withExec(connection, async (argv, options) => {
    const answer = await connection.exec(argv, options);
    if (typeof options.stdin === "string") answers.set(keyOf(argv, options.stdin), answer);
    return answer;
  });
}

function keyOf(argv: readonly string[], source: string): string {
  return argv.join(" ") === "sh -s --" ? source : JSON.stringify([argv, source]);
}

/**
 * Scripts as one. Each runs in a shell of its own, so that none can disturb another. What each prints is sent at once: each line alone
 * would be a packet.
 */
function together(sources: readonly string[]): string {
  const isShared = sources.filter((source) => source.includes(engineState)).length > 1;
  const parts = sources.map(
    (source) => `part() {\n${source}}\nout=$(part)\nprintf '%s\\n${boundary}%s\\n' "$out" $?\n`,
  );
  return [isShared ? `${shareEngineState}\n` : "", ...parts].join("");
}

/** The answer of each script, in order; what went to stderr counts for all of them. */
function apart({ stdout, stderr }: ExecResult): readonly ExecResult[] {
  const parts = stdout.split(new RegExp(`^${boundary}(\\d+)\\n`, "m"));
  return Array.from({ length: (parts.length - 1) / 2 }, (_, index) => ({
    code: Number(parts[2 * index + 1]),
    stdout: parts[2 * index] ?? "",
    stderr,
  }));
}

/** The same connection with another way to run commands, which also write its files. */
export function withExec(connection: Connection, exec: Connection["exec"]): Connection {
  const { name, user, address, hostKey, patienceMs = 0 } = connection;
  return {
    name,
    user,
    address,
    hostKey,
    patienceMs,
    exec,
    writeFile: (path, content, mode, signal) => writeFile({ name, exec }, { path, content, mode }, signal),
    openSocket: (path, signal) => connection.openSocket(path, signal),
    terminal: (streams, argv, signal) => connection.terminal(streams, argv, signal),
    [Symbol.asyncDispose]: () => connection[Symbol.asyncDispose](),
  };
}
