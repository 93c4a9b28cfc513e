import { BeltError, type ErrorCode, type ErrorDetails } from "./errors.ts";
import type { FindingCode } from "./finding-codes.ts";
import { quoteCommand } from "./process/shell.ts";
import { compressNames } from "./ranges/ranges.ts";

/** What a check has found, and how to fix it. */
export interface Finding extends Diagnosis {
  readonly code: FindingCode;
  readonly severity: Severity;
  /** The name of the machine, service or other thing that it is about. */
  readonly subject: string;
  /** Without a full stop. */
  readonly message: string;
  readonly fix?: Fix | undefined;
}

/** A `problem` is broken now, or stops the command. `unknown` could not be checked. */
export type Severity = "problem" | "warning" | "unknown" | "advice" | "ok";

/** A command, or advice in words if no command fixes it without a decision. */
export type Fix = Command | string;

/** Where a finding was made, and who can fix it. */
interface Diagnosis {
  /** The machines that a check of a cluster found it on. */
  readonly machines?: readonly string[];
  /** Whether `belt up` fixes it by itself. */
  readonly byUp?: boolean;
  /** Whether only a person can mend it: `fix` is advice then, and no command. */
  readonly byHand?: true;
  /** For a finding of the diagnosis: the first rung that failed. */
  readonly rung?: Rung;
  /** What the diagnosis measured there, with the words of other programs. */
  readonly measured?: string;
  /** The cause, if the diagnosis has checked one. */
  readonly cause?: string;
}

/** What must work for a machine to serve, from the bottom up. Each rung needs those before it. */
export type Rung =
  | "provider"
  | "address"
  | "port"
  | "host-key"
  | "login"
  | "sudo"
  | "engine"
  | "membership"
  | "quorum"
  | "paths"
  | "container"
  | "network";

/** Calls of belt to run in order. As a string, it is quoted for a shell. */
export interface Command {
  readonly steps: readonly (readonly string[])[];
  and(next: Command): Command;
  /** The same command, printed between these words. */
  explained(before: string, after?: string): Command;
  toString(): string;
}

/** Builds a command: `belt("swarm drain", name)`. `words` must be a literal, so that a test can parse every call. */
export function belt(words: string, ...args: readonly string[]): Command {
  const argv = ["belt", ...words.split(" "), ...args];
  return commandOf([argv], quoteCommand(argv));
}

function commandOf(steps: Command["steps"], text: string): Command {
  return {
    steps,
    and: (next) => commandOf([...steps, ...next.steps], `${text} && ${next}`),
    explained: (before, after = "") => commandOf(steps, `${before}${text}${after}`),
    toString: () => text,
  };
}

/** A list as the subject names machines. */
type Parts = [code: FindingCode, subject: string | readonly string[], message: string, fix?: Fix | undefined];

/** Builds a finding. The functions below are short for it. */
export function finding(severity: Severity, ...[code, subject, message, fix]: Parts): Finding {
  const about = typeof subject === "string" ? { subject } : { subject: compressNames(subject), machines: subject };
  return { code, severity, ...about, message, fix };
}

export const problem = (...parts: Parts): Finding => finding("problem", ...parts);
export const warning = (...parts: Parts): Finding => finding("warning", ...parts);
export const unknown = (...parts: Parts): Finding => finding("unknown", ...parts);
export const advice = (...parts: Parts): Finding => finding("advice", ...parts);
export const passed = (check: string, message: string, next?: Fix): Finding =>
  finding("ok", "ok", check, message, next);

/** An error as a finding. */
export function problemOf(subject: string, { code, message, hint }: BeltError): Finding {
  return problem(code, subject, message, hint);
}

/** The part of a finding's code before the dot. */
export function areaOf({ code }: Finding): string {
  return code.replace(/\..*/, "");
}

/** What programs branch on. belt always sets the first three; they are optional for programs that build such values. */
export interface Classified {
  /** Stable, and listed in the reference under "Finding codes". */
  readonly code?: string;
  readonly severity?: Severity;
  /** The name of the machine, service or other thing that it is about. */
  readonly subject?: string;
  /** The fix as argument lists to run in order, each beginning with `belt`; absent if the fix is advice. */
  readonly commands?: readonly (readonly string[])[];
}

/** The classes of a plan's findings. */
const planKinds: Partial<Record<FindingCode, FindingReport["kind"]>> = {
  "node.ghost": "ghost",
  "node.stranger": "stranger",
  "node.held": "held",
  "machine.orphan": "orphan",
  "machine.copy": "copy",
  "machine.unnamed": "unnamed",
  "machine.exposed": "exposed",
  "cluster.namesake": "namesake",
};

/**
 * A finding as the library and JSON have it.
 *
 * A ghost is a node without a machine, an orphan a cluster machine that is not in the swarm, a stranger a node that does not
 * belong to the cluster, a copy a machine that runs the state of another machine's node. A drifted machine does not match the
 * file, a held one was paused or drained by hand, an unnamed one is not in the file, an exposed one has unprotected ports. A
 * requirement is something that a provider or a host lacks or would refuse: `up` stops there unless it can fix it itself. Advice stops
 * nothing.
 *
 * A check of a host finds each thing `ok`, a `warning`, a `problem`, or `unknown` if it was not tried yet or cannot be seen from
 * here. It is `advice` if it is missing only for local machines, and no cluster has any.
 */
export interface FindingReport extends Classified, Diagnosis {
  readonly kind:
    | "ghost"
    | "orphan"
    | "stranger"
    | "copy"
    | "drifted"
    | "held"
    | "unnamed"
    | "exposed"
    | "requirement"
    | "advice"
    | "namesake"
    | "ok"
    | "warning"
    | "problem"
    | "unknown";
  /**
   * The machine's name, the node's host name, or `swarm`; the provider's for its requirement, advice and a namesake; what was checked for
   * a check.
   */
  readonly name: string;
  readonly what: string;
  /** One way to fix it, or the next step; absent if there is nothing to do. */
  readonly fix?: string;
  /** For a check of this host that only one provider needs: its name, and whether the clusters here all do without it. */
  readonly provider?: { readonly name: string; readonly unused: boolean };
}

/** The public form of a finding. */
export function reportOf(found: Finding): FindingReport {
  const { message, fix, ...rest } = found;
  const area = areaOf(found);
  const kind = area === "drifted" || area === "requirement" ? area : (planKinds[found.code] ?? found.severity);
  const report = { kind, name: found.subject, what: message, ...(fix !== undefined && { fix: `${fix}` }), ...rest };
  return typeof fix === "object" ? { ...report, commands: fix.steps } : report;
}

/** A finding or its public form in one line, with its fix. */
export function findingLine(found: Finding | Pick<FindingReport, "what" | "fix">): string {
  const [message, fix] = ["what" in found ? found.what : found.message, `${found.fix ?? ""}`];
  if (fix === "") return message;
  return `${message}${fix.startsWith("belt ") ? ". Next: " : /^[a-z]/.test(fix) ? "; " : ". "}${fix}`;
}

/** The words of a refusal beside its findings. */
interface Wording extends Pick<ErrorDetails, "reason"> {
  /** Put before the messages as it is. */
  readonly title?: string;
  readonly separator?: "; " | "\n";
  /** Advice before and after the fixes. */
  readonly before?: readonly string[];
  readonly after?: readonly string[];
}

/** The error that refuses a command for these findings: all their messages, and each fix once. */
export function refusal(
  code: ErrorCode,
  findings: readonly Pick<Finding, "message" | "fix">[],
  { title = "", separator = "; ", before = [], after = [], reason }: Wording = {},
): BeltError {
  const fixes = new Set([...before, ...findings.flatMap(({ fix }) => (fix ? `${fix}` : [])), ...after]);
  // A fix without a full stop may end in a command, which nothing must follow on its line.
  const hint = [...fixes]
    .map((fix) => `${fix}${fix.endsWith(".") ? " " : "\n"}`)
    .join("")
    .trimEnd();
  return new BeltError(code, title + findings.map(({ message }) => message).join(separator), { hint, reason });
}
