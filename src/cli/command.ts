import type { CliContext } from "./context.ts";

/** The arguments, help and action of one command. Its name and summary are in the program's table. */
export interface CliCommand {
  /** The arguments as the help shows them, such as `<size> <range...>`; empty for none. */
  readonly usage: string;
  /** Details beyond the summary, if any: whole sentences, wrapped by the help. */
  readonly details?: string;
  readonly options?: readonly OptionSpec[];
  /** Whole command lines, quoted for a shell, with what they do. */
  readonly examples: readonly (readonly [command: string, does: string])[];
  /** Commands that do something similar, each with when to take it instead. */
  readonly seeAlso?: readonly (readonly [command: string, when: string])[];
  /** `document` for one JSON document, `lines` for JSON lines, `none` where `--json` makes no sense. */
  readonly json: "document" | "lines" | "none";
  /** Which words belong to another program: all after `--`, or all after the command. */
  readonly rest?: "after-dashes" | "everything";
  /** The advice for a user who names no machine and may mean all: "`belt up` starts all that are off". */
  readonly forAll?: string;
  /** The kind of its arguments, for shell completion. */
  readonly completes?:
    | "machines"
    | "groups"
    | "clusters"
    | "templates"
    | "stack templates"
    | "shells"
    | "providers"
    | "operators"
    | "topics"
    | "logs";
  /**
   * Whether this call changes something without the cluster's lock. Such commands leave a log, and so do all with JSON lines: those
   * change a cluster.
   */
  readonly changes?: (call: Call) => boolean;
  /** Runs it; resolves with the exit code, or with nothing for 0. */
  run(call: Call, context: CliContext): Promise<number | undefined> | Promise<void>;
}

/** Whether a command leaves a log of what it did. */
export function leavesLog({ json, changes }: CliCommand): boolean {
  return json === "lines" || changes !== undefined;
}

/** One option of a command. */
export interface OptionSpec {
  /** As the help shows it: `--trace <file>`, `-f, --follow`. */
  readonly flags: string;
  readonly summary: string;
  /** The spelling of an earlier release. It keeps working, but no help shows it. */
  readonly alias?: string;
  /** Whether it can be given several times; the values keep their order. */
  readonly repeatable?: boolean;
  readonly choices?: readonly string[];
  /** Options that contradict it, or would ignore it. */
  readonly excludes?: readonly `--${string}`[];
  /** The option without which it means nothing. */
  readonly needs?: `--${string}`;
  /** Whether `excludes` and `needs` only warn: scripts may rely on a release that accepted the combination. */
  readonly onlyWarns?: true;
}

/** The parsed command line of one command. */
export interface Call {
  readonly args: readonly string[];
  /** The arguments after `--`; `undefined` without `--`. If all words belong to another program: all of them. */
  readonly rest: readonly string[] | undefined;
  /** Whether a flag was given. */
  flag(name: `--${string}`): boolean;
  /** An option's value. */
  text(name: `--${string}`): string | undefined;
  /** All values of a repeatable option. */
  list(name: `--${string}`): readonly string[];
}
