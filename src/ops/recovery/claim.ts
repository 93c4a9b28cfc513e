import { answerDeadlineMs, type ClusterContext } from "../../core/context.ts";
import { field, mustRunScript } from "../../core/hosts/steps/script.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { digest } from "../../util/digest.ts";
import { BeltError } from "../../util/errors.ts";
import { isReadOnly } from "../../util/read-only.ts";

/** The service that stands for a claim: systemd starts it once, and it ends by itself. */
const unit = "beltkit-recovery";

/** How long a claim lasts if its owner never ends it, in seconds. */
const longest = 900;

/** The owner's id is the first word of the description, so that the same command can resume after a kill. */
const claimScript = `
holder() { systemctl show --property Description --value ${unit}.service; }
if systemctl --quiet is-active ${unit}.service && case "$(holder)" in "$1 "*) true ;; *) false ;; esac; then
  systemctl stop ${unit}.service
fi
systemd-run --quiet --collect --unit=${unit} --description="$1 $2" sleep ${longest} 2>/dev/null && return
held=$(holder)
say holder "\${held#* }"`;

const endScript = { title: "end the claim of the machine", text: `systemctl stop ${unit}.service 2>/dev/null || true` };

/** How long the end of a claim may take: it would also end by itself. */
const ending = { ms: 10_000, what: "the recovery lock was not released" };
/** How many machines are reached at a time. */
const atOnce = 16;

/**
 * Keeps commands in other folders, or on other hosts, from recovering or restoring the same swarm, until disposed: a swarm
 * without a leader cannot hold the lock. Machines that do not answer are left out.
 *
 * @throws BeltError `guard.lock` if one does already.
 */
export async function claimMachines(
  { deps, folder, sessions }: Pick<ClusterContext, "deps" | "folder" | "sessions">,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<AsyncDisposable> {
  if (isReadOnly()) return { [Symbol.asyncDispose]: async () => {} };
  const { username, hostname } = deps;
  const claimant = [digest([hostname, folder.path]), `${username} on ${hostname}`];
  const ordered = machines.toSorted((a, b) => (a.id < b.id ? -1 : 1)); // of two commands, one is first everywhere
  const reached = await mapBounded(ordered, atOnce, (machine) => sessions.connect(machine, answerDeadlineMs, signal));
  signal.throwIfAborted();
  const claimed: Connection[] = [];
  const { signal: always } = new AbortController(); // also after Ctrl-C
  const endAll = async (): Promise<void> => {
    for (const connection of claimed.toReversed())
      await withDeadline(ending, deps.clock, always, (inner) => mustRunScript(connection, endScript, inner)).catch(
        () => {},
      );
  };
  try {
    for (const one of reached) {
      if (one.status === "rejected") continue;
      await claimMachine(one.value, claimant, signal);
      claimed.push(one.value);
    }
  } catch (error) {
    await endAll(); // a claim that is refused ends the others
    throw error;
  }
  return { [Symbol.asyncDispose]: endAll };
}

async function claimMachine(connection: Connection, args: readonly string[], signal: AbortSignal): Promise<void> {
  const fields = await mustRunScript(connection, { title: "claim the machine", text: claimScript, args }, signal);
  const holder = field(fields, "holder");
  if (holder === "") return;
  throw new BeltError(
    "guard.lock",
    `${holder} is already recovering or restoring this swarm, and holds the recovery lock on ${connection.name}`,
    {
      hint: `Wait for that command to finish; this one changed nothing. If that command was killed, its lock expires within ${longest / 60} minutes.`,
    },
  );
}
