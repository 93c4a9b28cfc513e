/** Machines outside the swarm. They have no node that tells whether they work, or that could carry a label. */
import type { ClusterContext } from "../../core/context.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import type { SharedRecord } from "../../core/shared/record.ts";
import type { Machine } from "../../providers/provider.ts";
import { isSpokenTo, isTurnedAway } from "../../ssh/unreachable.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import { knock } from "../doctor/ladder/trace.ts";

/** What a login has shown. A machine is `dead` only if a manager gets no answer at the balancer's port either. */
export type Pulse = "answers" | "refuses" | "silent" | "dead";

/** How long a login may take, in milliseconds. */
const loginMs = 7000;

/** The last login to each machine. */
export class Pulses {
  #last = new Map<string, { readonly machine: Machine; readonly pulse: Pulse }>();

  /** The pulse of a listed machine, or else of the last one with that name. */
  readonly of = (name: string, listed: Machine | undefined): Pulse | undefined => {
    const last = this.#last.get(name);
    return !listed || listed.id === last?.machine.id ? last?.pulse : undefined;
  };

  /** A list may omit a machine, so that is dialed for as long as it answers. Existing hosts were asked for the list itself. */
  async refresh(context: ClusterContext, observed: Observed, signal: AbortSignal): Promise<void> {
    const named = new Set(context.spec.machines.map(({ name }) => name));
    const due = observed.machines
      .filter(({ name, role, node }) => named.has(name) && !role && !node)
      .flatMap(({ name, machine }) => {
        const last = this.#last.get(name);
        return machine ?? (last?.pulse === "answers" ? last.machine : []);
      })
      .filter(({ given, state }) => !given && state.kind === "running");
    const found = await mapBounded(due, 32, async (machine) => ({
      machine,
      pulse: await pulseOf(context, machine, observed, signal),
    }));
    signal.throwIfAborted();
    this.#last = new Map(
      found.flatMap((one) => (one.status === "fulfilled" ? [[one.value.machine.name, one.value]] : [])),
    );
  }
}

async function pulseOf(
  { sessions, spec: { balancer } }: ClusterContext,
  machine: Machine,
  observed: Observed,
  signal: AbortSignal,
): Promise<Pulse> {
  try {
    await using _ = await sessions.fresh(machine, loginMs, signal);
    return "answers";
  } catch (error) {
    if (!isBeltError(error, "ssh.unreachable", "timeout") || isTurnedAway(error) || isSpokenTo(error)) return "refuses";
  }
  const manager = machinesIn(observed).get(observed.by ?? "");
  const address = machine.publicAddress ?? machine.privateAddress;
  const port = balancer?.on === machine.group ? balancer.ports[0]?.port : undefined;
  if (!manager || address === undefined || port === undefined) return "silent";
  const answer = await sessions
    .connect(manager, loginMs, signal)
    .then((connection) => knock(connection, { address, port }, signal))
    .catch(() => undefined);
  return answer === "silent" ? "dead" : "silent";
}

/** A machine's state in the terms of a node; `unjoined` until a watcher has finished setting it up. Pure. */
export function stateOutside(
  machine: Machine | undefined,
  note: SharedRecord["outside"][string] | undefined,
  pulse: Pulse | undefined,
) {
  if (note?.stopped && (!machine || machine.id === note.id)) return "held";
  if (!machine) return pulse === "answers" ? "unclear" : "gone";
  const { kind } = machine.state;
  if (kind === "removing") return "unclear";
  if (kind === "failed") return "down"; // to finish its creation would destroy it first
  if (note?.isUnfinished) return "unjoined";
  // It may have been stopped on purpose before there was a record to say so.
  if (kind === "stopped") return machine.id === note?.id ? "down" : "held";
  if (kind === "creating") return "unclear";
  return pulse === "silent" || pulse === "dead" ? "down" : "well";
}

/** What is seen to work on a repaired machine. @throws if nobody can log in, or its HAProxy does not run. */
export async function proofOutside(
  { sessions, spec }: Pick<ClusterContext, "sessions" | "spec">,
  machine: Machine,
  signal: AbortSignal,
): Promise<string> {
  const connection = await sessions.connect(machine, loginMs, signal);
  if (spec.balancer?.on !== machine.group) return "it accepts logins";
  const { readHaproxy } = await import("../../core/resources/haproxy/reading.ts");
  if ((await readHaproxy(connection, signal)).running === undefined) throw new Error("HAProxy does not run on it");
  return "HAProxy runs on it";
}
