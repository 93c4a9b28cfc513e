import type { Connection } from "../../../ssh/connection.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { field, mustRunScript, runScript, secondsFor } from "../steps/script.ts";
import type { HostFirewallSpec } from "../steps/step.ts";
import type { Arrival } from "./arrival.ts";
import { trialSeconds } from "./host-files.ts";
import { isWithin } from "./merge.ts";
import { confirmScript, type RuleTexts, takeBackScript, trialFailures, trialScript } from "./scripts.ts";

/** How long a login through new rules may take, in seconds. It has a limit, because a lockout lasts as long as the trial. */
const login = { usual: 12, most: 60 } as const;

/** Rules for one host, and the connection to it. */
export interface Trial {
  readonly rules: RuleTexts;
  /** The connection that was open before. */
  readonly connection: Connection;
  readonly hostFirewall: HostFirewallSpec;
  readonly arrival: Arrival;
  /** The networks in the file's `firewall.operators`. */
  readonly operators: readonly string[];
  readonly clock: Clock;
}

/**
 * Loads rules on a host and makes them permanent once a new connection succeeds: the open connection would pass any rules. If no
 * new connection succeeds, the rules are rolled back immediately over the open connection, or else by the host's own timer.
 *
 * @throws BeltError `firewall.lockout` if the rules locked us out, `host.unfit` if nft rejects them; the host then has the rules
 *   that it had before.
 */
export async function putOnTrial(trial: Trial, signal: AbortSignal): Promise<void> {
  const { connection, clock, hostFirewall } = trial;
  const loginSeconds = Math.min(secondsFor(login.usual, connection), login.most);
  const seconds = Math.max(trialSeconds, 3 * loginSeconds);
  const reconnect = (): Promise<Connection> => hostFirewall.reconnect(signal, loginSeconds * 1000);
  await load(connection, trialScript(trial.rules, seconds), signal);
  const from = clock.elapsed();
  try {
    await using fresh = await reconnect();
    await confirm(fresh, seconds, signal);
  } catch (error) {
    if (signal.aborted) throw error; // the host's timer rolls them back
    await untilTakenBack(trial, from + (seconds + 3) * 1000, signal);
    if (!isBeltError(error, "ssh.unreachable", "ssh.closed", "ssh.deadline")) throw error;
    // Rules that name this computer are to blame only if it can log in without them.
    const { arrival, operators } = trial;
    await using _without = arrival.from && isWithin(arrival.from, operators) ? await reconnect() : undefined;
    throw lockedOut(trial, error);
  }
}

async function load(connection: Connection, text: string, signal: AbortSignal): Promise<void> {
  const result = await runScript(connection, { title: "load the firewall on trial", text }, signal);
  if (result.code === 0) return;
  const said = result.output.trim().split("\n").slice(0, 2).join(": ") || "no output";
  if (result.code === trialFailures.rulesRefused)
    throw new BeltError("host.unfit", `${connection.name}: nft rejects the firewall rules: ${said}`, {
      hint: "The host's kernel needs nf_tables with the modules nft_ct, nft_fib_inet and nft_fib_netdev; nothing was changed.",
    });
  const what =
    result.code === trialFailures.noWayBack
      ? "cannot start the timer that rolls back unconfirmed firewall rules"
      : "cannot load the firewall";
  throw new BeltError("host.unfit", `${connection.name}: ${what}: ${said}`, {
    hint: `No rule was loaded. Check the host: belt ssh ${connection.name}`,
  });
}

async function confirm(fresh: Connection, seconds: number, signal: AbortSignal): Promise<void> {
  const fields = await mustRunScript(fresh, { title: "confirm the firewall", text: confirmScript }, signal);
  if (field(fields, "late") !== "yes") return;
  throw new BeltError(
    "timeout",
    `${fresh.name}: the new firewall rules were rolled back, because belt could not confirm them over a new connection within ${seconds} s`,
    {
      hint: "Run the same command again.",
      retryable: true,
    },
  );
}

/** Rolls rules back over the open connection. If that is lost too, waits for the host's timer until `untilMs` of the clock. */
async function untilTakenBack({ connection, clock }: Trial, untilMs: number, signal: AbortSignal): Promise<void> {
  try {
    const script = { title: "take the firewall back", text: takeBackScript, deadlineMs: 10_000 };
    await mustRunScript(connection, script, signal);
  } catch {
    signal.throwIfAborted();
    await clock.sleep(Math.max(0, untilMs - clock.elapsed()), signal);
  }
}

function lockedOut({ connection: { name }, arrival, operators }: Trial, cause: unknown): BeltError {
  const { from, port } = arrival;
  const message = `${name}: the firewall would have locked beltkit out, so it was rolled back`;
  if (from === undefined)
    return new BeltError("firewall.lockout", message, {
      hint: "Add the address that this computer connects from to firewall.operators in the cluster file.",
      cause,
    });
  const details = { hint: wayOut(from, isWithin(from, operators)), cause };
  return new BeltError(
    "firewall.lockout",
    `${message}: the host sees this connection from ${from}, to port ${port}`,
    details,
  );
}

function wayOut(from: string, isOperator: boolean): string {
  if (isOperator)
    return "firewall.operators already has that address. Try again, and check whether new connections from this computer come from a different address.";
  return `Add ${from}/${from.includes(":") ? 128 : 32} to firewall.operators in the cluster file, then run the same command again.`;
}
