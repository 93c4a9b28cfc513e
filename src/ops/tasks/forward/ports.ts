import { BeltError } from "../../../util/errors.ts";
import type { NamedTask } from "../select.ts";
import type { Refusal } from "./relay.ts";
import type { TaskForwardOptions } from "./types.ts";

/** The most listening ports that a message names. */
const maxListed = 12;

const hint = "Write each port as PORT or LOCAL:PORT, such as 5432 or 8080:80. 0:80 picks a free local port.";

/** Reads words of the form `[LOCAL:]PORT`. @throws BeltError `usage.invalid` */
export function parsePorts(words: readonly string[]): TaskForwardOptions["ports"] {
  const ports = words.map((word) => {
    const [, local, remote] = /^(?:(\d*):)?(\d+)$/.exec(word) ?? []; // kubectl writes :80 for a free port
    if (/^.+:\d*:\d+$/.test(word))
      throw new BeltError("usage.invalid", `"${word}" names an address, but belt listens only on 127.0.0.1`, {
        hint: "Leave the address out. Another computer can reach the port through ssh -L; for more users, publish it in the stack file.",
      });
    if (remote === undefined) throw new BeltError("usage.invalid", `"${word}" is not a port to forward`, { hint });
    return { local: Number(local ?? remote), remote: Number(remote) };
  });
  checkPorts(ports);
  return ports;
}

/** @throws BeltError `usage.invalid` unless there are ports, all are in range, and no local one is repeated. */
export function checkPorts(ports: TaskForwardOptions["ports"]): void {
  const invalid = (message: string): BeltError => new BeltError("usage.invalid", message, { hint });
  const isPort = (port: number): boolean => Number.isInteger(port) && port >= 1 && port <= 65_535;
  if (ports.length === 0) throw invalid("no port was given to forward");
  const taken = new Set<number>();
  for (const { remote, local = remote } of ports) {
    for (const port of local === 0 ? [remote] : [remote, local])
      if (!isPort(port)) throw invalid(`${port} is not a port from 1 to 65535`);
    if (local !== 0 && taken.has(local)) throw invalid(`the local port ${local} is given twice`);
    taken.add(local);
  }
}

/** `task.failed`: why a task's port takes no connection, by what its relay found. */
export function portRefused(
  { name, nodeName }: Pick<NamedTask, "name" | "nodeName">,
  port: number,
  { listening, error }: Refusal,
): BeltError {
  const where = `port ${port} of ${name} on ${nodeName}`;
  const logs = `belt logs ${name}`;
  if (error !== "" || listening.includes(port))
    return new BeltError("task.failed", `cannot connect to ${where}${error && `: ${error}`}`, {
      hint: `Read the task's log: ${logs}`,
    });
  if (listening.length === 0)
    return new BeltError("task.failed", `nothing listens on ${where}, or on any other TCP port there`, {
      hint: `Wait for its server to start, or read its log: ${logs}`,
    });
  const more = listening.length > maxListed ? ` and ${listening.length - maxListed} more` : "";
  const others = `${listening.slice(0, maxListed).join(", ")}${more}`;
  return new BeltError("task.failed", `nothing listens on ${where}; the task listens on ${others}`, {
    hint: `Forward a port that listens: belt forward ${name} 0:${listening[0]}`,
  });
}
