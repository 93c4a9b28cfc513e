import { credentialsIn, hidingCredentials } from "../../util/credentials.ts";
import type { Io } from "../context.ts";
import type { LogEntry } from "./entry.ts";
import { levels } from "./levels.ts";

/** These fields hold names, and words of ours. All others may quote hosts and clouds. */
const ownFields = new Set(
  "event machine machines phase state effect cluster provider command nodes failed hostname".split(" "),
);

/** Turns entries into lines in pino's format, for the programs that read it. Credentials in them are hidden. */
export function lineFormat({ env, host }: Pick<Io, "env" | "host">): (entry: LogEntry) => string {
  const hide = hidingCredentials(credentialsIn(env));
  const hidden = (key: string, value: unknown): unknown =>
    typeof value === "string" && !ownFields.has(key) ? hide(value) : value;
  return ({ level, time, msg, fields }) => {
    const own = { level: levels[level], time, pid: host.pid, hostname: host.hostname };
    return `${JSON.stringify({ ...own, ...fields, msg }, hidden)}\n`;
  };
}
