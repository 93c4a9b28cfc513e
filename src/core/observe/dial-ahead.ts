import type { Machine } from "../../providers/provider.ts";
import { answerDeadlineMs, type LiveCluster } from "../context.ts";
import type { Session } from "../sessions.ts";

/**
 * Which machines a command needs after it has observed the swarm: `all`, or `some` that only the swarm can name. A function needs some
 * too, and may get each manager as soon as it is connected, to ask which.
 */
export type Need = "all" | "some" | ((manager: Session) => void);

/**
 * Up to how many machines are dialed ahead, and for how long, in milliseconds. A guess costs a login for each machine that is not needed,
 * and ends before belt would report that it waits for one.
 */
const limits = { all: { machines: 64, ms: answerDeadlineMs }, some: { machines: 8, ms: 2500 } } as const;

/**
 * Logs in to the machines of a small cluster while the managers answer. Whoever needs one shares that connection, or its error. Workers'
 * engines are left alone: systemd starts a stopped one for anybody who opens its socket.
 */
export function dialAhead(
  { sessions, spec, journal, knownHosts }: Pick<LiveCluster, "journal" | "knownHosts" | "sessions" | "spec">,
  { machines, need }: { readonly machines: ReadonlyMap<string, Machine>; readonly need: Need },
  signal: AbortSignal,
): void {
  const limit = need === "all" ? limits.all : limits.some;
  const bare = new Set(spec.machines.flatMap(({ name, role }) => (role === "bare" ? name : [])));
  // The operator's own ssh may ask for a passphrase or a touch at each login.
  const known = [...machines.values()].filter(
    ({ name, state, given }) =>
      state.kind === "running" && journal.state.met.has(name) && !bare.has(name) && given?.taken !== false,
  );
  if (known.length > limit.machines || (need !== "all" && spec.ssh.jump)) return;
  const managers = new Set(spec.machines.flatMap(({ name, role }) => (role === "manager" ? name : [])));
  const dial = async (machine: Machine): Promise<void> => {
    // The host key of a machine that a watcher has replaced is known only once the swarm has answered.
    if (spec.watch && (await knownHosts.idOf(machine.name)) !== machine.id) return;
    if (!managers.has(machine.name)) await sessions.connect(machine, limit.ms, signal);
    else if (typeof need === "function") need(await sessions.open(machine, answerDeadlineMs, signal));
  };
  for (const machine of known) dial(machine).catch(() => {});
}
