import type { Outcome } from "../state/result.ts";
import { BeltError } from "../util/errors.ts";

/** The exit codes, as documented. */
export const exitCodes = {
  done: 0,
  failed: 1,
  /** The user was asked and did not agree. */
  declined: 1,
  usage: 2,
  partial: 3,
  guard: 4,
  provider: 5,
  unhealthy: 6,
  changes: 10,
  interrupted: 130,
  connection: 255,
} as const;

/** What the exit codes mean, with the commands that alone have one. The reference and the manual page print this. */
export const exitMeanings: readonly {
  readonly code: number;
  readonly means: string;
  readonly commands?: readonly string[];
}[] = [
  { code: exitCodes.done, means: "done, or nothing to do; plan also exits with 0 if it reports that up would refuse" },
  { code: exitCodes.failed, means: "failed, or you answered no; stderr says what happened and what to do next" },
  { code: exitCodes.usage, means: "wrong arguments or an invalid cluster file; nothing was touched" },
  { code: exitCodes.partial, means: "partly done: stderr says what is left, why, and how to continue" },
  { code: exitCodes.guard, means: "refused by a guard: quorum, data, lock, limit, removal, protection" },
  { code: exitCodes.provider, means: "refused by the provider; nothing was done" },
  {
    code: exitCodes.unhealthy,
    means:
      "a manager does not answer, a node is not ready, or a machine has not joined; with --check, anything is broken or overdue",
    commands: ["status"],
  },
  { code: exitCodes.unhealthy, means: "no watcher is running", commands: ["watch status"] },
  { code: exitCodes.unhealthy, means: "no manager answered", commands: ["plan"] },
  { code: exitCodes.changes, means: "up would change something (with --detailed-exit-code)", commands: ["plan"] },
  { code: exitCodes.interrupted, means: "interrupted; run the same command again to continue" },
  {
    code: exitCodes.connection,
    means: "a connection failed; otherwise the worst code of the remote commands",
    commands: ["ssh", "docker"],
  },
];

const bySubject: Readonly<Record<string, number>> = {
  usage: exitCodes.usage,
  spec: exitCodes.usage,
  guard: exitCodes.guard,
  firewall: exitCodes.guard,
  provider: exitCodes.provider,
  partial: exitCodes.partial,
  interrupted: exitCodes.interrupted,
};

/** The exit code for anything thrown: it depends on the part of the error's code before the dot. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof AggregateError) return shared(error.errors);
  if (!(error instanceof BeltError)) return exitCodes.failed;
  return bySubject[error.code.split(".")[0] ?? ""] ?? exitCodes.failed;
}

/** The exit code of work that ended without throwing. */
export function exitCodeOfOutcome(outcome: Outcome): number {
  if (outcome.kind === "failed") return shared(outcome.failures.map(({ error }) => error));
  return outcome.kind === "partial" ? exitCodes.partial : exitCodes.done;
}

/** Several errors share an exit code if it is the same for all; otherwise it is the general one. */
function shared(errors: readonly unknown[]): number {
  const distinct = new Set(errors.map(exitCodeOf));
  const [only] = distinct;
  return distinct.size === 1 && only !== undefined ? only : exitCodes.failed;
}
