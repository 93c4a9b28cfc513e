import { field, mustRunScript } from "../../core/hosts/steps/script.ts";
import type { Connection } from "../../ssh/connection.ts";
import { BeltError } from "../../util/errors.ts";

/** The service that stands for a claim: systemd starts it once, and it ends by itself. */
const unit = "beltkit-recovery";

/** How long a claim lasts if its owner never ends it, in seconds. */
const longest = 900;

/** The owner's id is the first word of the description, so that the same command can go on after a kill. */
const claimScript = `
holder() { systemctl show --property Description --value ${unit}.service; }
if systemctl --quiet is-active ${unit}.service && case "$(holder)" in "$1 "*) true ;; *) false ;; esac; then
  systemctl stop ${unit}.service
fi
systemd-run --quiet --collect --unit=${unit} --description="$1 $2" sleep ${longest} 2>/dev/null && return
held=$(holder)
say holder "\${held#* }"`;

/** Who recovers or restores a swarm. */
export interface Claimant {
  /** One word that stays the same for every command in one folder. */
  readonly owner: string;
  /** For others who are refused, such as "anna on laptop". */
  readonly words: string;
}

/**
 * Claims a machine of a swarm without a leader: nobody can hold the lock that is in such a swarm, and two commands that bring it back
 * would undo each other's work.
 *
 * @throws BeltError `guard.lock` naming whoever has claimed it.
 */
export async function claimMachine(
  connection: Connection,
  { owner, words }: Claimant,
  signal: AbortSignal,
): Promise<void> {
  const fields = await mustRunScript(
    connection,
    { title: "claim the machine", text: claimScript, args: [owner, words] },
    signal,
  );
  const holder = field(fields, "holder");
  if (holder === "") return;
  throw new BeltError("guard.lock", `${holder} is bringing this swarm back, says ${connection.name}`, {
    hint: `Wait until it ends; nothing was changed here. If it was killed, it blocks others for ${longest / 60} minutes at most.`,
  });
}

/** Ends a claim. */
export async function endClaim(connection: Connection, signal: AbortSignal): Promise<void> {
  const text = `systemctl stop ${unit}.service 2>/dev/null || true`;
  await mustRunScript(connection, { title: "end the claim of the machine", text }, signal);
}
