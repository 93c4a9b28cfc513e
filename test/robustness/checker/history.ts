/** All that the rules judge, as plain data. Times are seconds since the history began. */
export interface History {
  readonly world: World;
  readonly entries: Entry[];
  /** What the migration has reported of its own runs. */
  readonly migrations: { readonly release: string; readonly at: number; end?: number }[];
  /** What the webhook has received. */
  readonly alerts: { readonly at: number; readonly key: string; readonly state: string; readonly condition: string }[];
  /** When the database's client found its table gone. */
  readonly emptyDatabase: number[];
  /** Throwaway credentials, each with its name. */
  readonly secrets: Record<string, string>;
}

export interface World {
  readonly seed: number;
  readonly machines: "local" | "hosts" | "cloud";
  readonly managers: number;
  readonly balancers: number;
  /** Where the database has its volume. */
  /** `unpinned`: the stack file names no node, and `pinToData` is set. */
  readonly data: "pinned" | "unpinned" | "disk";
  readonly backup: "stop" | "dump";
  readonly features: readonly string[];
  /** The topics from which steps are drawn. */
  readonly topics: readonly string[];
}

/** One thing that a user does, or that happens to the cluster. */
export interface Step {
  /** The command line after `belt`. */
  readonly line?: string;
  /** In place of `line`: the index of a command that belt has just printed. */
  readonly advice?: number;
  readonly folder?: "first" | "second" | "pipeline";
  /** The name of an edit that precedes the command. */
  readonly edit?: string;
  /** Whether a dry run precedes the command. */
  readonly rehearsed?: boolean;
  /** The name of a fault that strikes, or that ends. */
  readonly fault?: string;
  readonly lift?: string;
  readonly machine?: string;
  /** What happens some seconds into the command: a signal, a fault or a second command. */
  readonly meanwhile?: Step & { readonly after: number; readonly signal?: NodeJS.Signals };
  /** All faults end, bad edits are taken back, and the user repairs the cluster. */
  readonly repair?: true;
}

export interface Entry {
  /** With the `line` that was run, if it is advice. */
  readonly step: Step;
  /** Whether it is one of the commands of a repair, which a replay chooses anew. */
  readonly isRepairing?: boolean;
  /** The faults and bad edits that have not been taken back. */
  readonly troubles: readonly string[];
  readonly before: Probe;
  readonly planBefore?: Command;
  readonly dryRun?: Command & { readonly after: Probe };
  readonly command?: Command;
  readonly overlapping?: Command;
  readonly after: Probe;
  readonly planAfter?: Command;
  /** `status --check`, repeated while it disagrees with the clients. */
  readonly checks: readonly Check[];
  /** For each operator, whether each machine accepts the key. Machines that could not be asked are left out. */
  readonly logins: Readonly<Record<string, Readonly<Record<string, boolean>>>>;
  /** The files and processes in which a secret was found. */
  readonly leaks: readonly string[];
}

export interface Command {
  readonly line: string;
  readonly at: number;
  readonly end: number;
  /** The seconds that it got beyond the limit for commands. */
  readonly extra?: number;
  /** `null` if a signal ended it. */
  readonly code: number | null;
  readonly output: string;
  /** The commands in its output, with the words in each that belt's help does not know. */
  readonly advice: readonly { readonly line: string; readonly unknown: readonly string[] }[];
}

export interface Check extends Command {
  /** What each of the reported conditions is about, such as `services`. */
  readonly complaints: readonly string[];
  readonly probe: Probe;
}

/** The cluster at one moment, as seen without belt. */
export interface Probe {
  readonly at: number;
  /** For `web`, `api`, `db`, each balancer and each DNS name: the machines that answer; none unless the answers are steady. */
  readonly answers: Readonly<Record<string, readonly string[]>>;
  readonly machines: Readonly<Record<string, { readonly hostname?: string; readonly node?: string }>>;
  /** How many balancers the cluster file has, whether they exist or not. */
  readonly balancers?: number;
  /** The machines to which a balancer gives no new connections. Clients do not notice that while another one serves. */
  readonly withheld?: readonly string[];
  /** The managers that the cluster file names, whether they exist or not. */
  readonly managers?: readonly string[];
  /** The services that should have tasks, each with its environment, constraints and health check. Absent if no manager answers. */
  readonly services?: Readonly<Record<string, readonly string[]>>;
  /** The acknowledged rows that the database lacks, each as the time of its acknowledgement. Absent if it does not answer. */
  readonly missingRows?: readonly number[];
  /** The machines whose data disk has less room than the cluster file asks for. */
  readonly smallDisks?: readonly string[];
  /** A checksum for each thing that a command could change. */
  readonly state: Readonly<Record<string, string>>;
}

export function commandsOf(entry: Entry): readonly Command[] {
  const { planBefore, dryRun, command, overlapping, planAfter, checks } = entry;
  return [planBefore, dryRun, command, overlapping, planAfter, checks.at(-1)].filter((one) => one !== undefined);
}

export function describeStep(step: Step): string {
  const { line, advice, folder = "first", edit, fault, lift, machine, meanwhile, repair } = step;
  const parts = [
    repair && "the repair ends",
    edit && `edit: ${edit}`,
    line && `${advice === undefined ? "" : "as advised: "}belt ${line}`,
    folder !== "first" && `${folder} folder`,
    fault && `fault: ${fault}`,
    lift && `end of fault: ${lift}`,
    machine,
    meanwhile && `after ${meanwhile.after} s ${meanwhile.signal ?? describeStep(meanwhile)}`,
  ];
  return parts.filter(Boolean).join(", ");
}

/** An entry for people. */
export function describeEntry(entry: Entry, { migrations, alerts }: History): string {
  const { before, after, troubles, logins, checks } = entry;
  const isWithin = ({ at }) => at >= before.at && at <= (checks.at(-1)?.probe ?? after).at;
  const list = (record, describe) => Object.entries(record).map(([name, value]) => `${name}: ${describe(value)}`);
  return [
    ...commandsOf(entry).map(
      ({ at, end, line, code, output }) =>
        `${at} s  $ belt ${line}\n${output.replace(/^(?=.)/gm, "    ")}${end} s  exit ${code}`,
    ),
    ...migrations.filter(isWithin).map(({ at, end, release }) => `${at} s  migration of ${release}, until ${end} s`),
    ...alerts.filter(isWithin).map(({ at, state, condition }) => `${at} s  alert ${state}: ${condition}`),
    `${after.at} s  probe`,
    `    answers   ${list(after.answers, (names) => names.join(" ") || "NONE").join("; ")}`,
    `    machines  ${list(after.machines, ({ hostname, node }) => (hostname ? (node ?? "on") : "off")).join("; ")}`,
    ...(after.withheld?.length ? [`    withheld  ${after.withheld.join(" ")}`] : []),
    `    rows      ${after.missingRows?.length ?? "unknown"} missing`,
    ...list(logins, JSON.stringify).map((text) => `    logins    ${text}`),
    ...troubles.map((trouble) => `    trouble   ${trouble}`),
  ].join("\n");
}
