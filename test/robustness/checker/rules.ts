import { ownWords } from "./advice.ts";
import { commandsOf, type Entry, type History } from "./history.ts";
import { secretsIn } from "./leaks.ts";
import {
  attempted,
  changes,
  defects,
  disagreement,
  faultOf,
  harm,
  isRefusal,
  isWhole,
  limits,
  outages,
  ran,
  succeeded,
} from "./model.ts";

/** Yields what an entry breaks. `past` has the entries up to and including it. */
type Rule = (entry: Entry, past: readonly Entry[], history: History) => Iterable<string>;

const restoresInPlace = /^volume restore (?!.*--as)/;

/**
 * The time from which rows may vanish after the entry with this index, because of a restore. A restore cannot stop the database on a
 * node that is down, so clients may stay with that one for a while. belt must have warned of it, and the backup's rows must be there.
 */
function replacedFrom(index: number, past: readonly Entry[]): number {
  const restore = past.findLastIndex((one) => attempted(one, restoresInPlace));
  if (restore < 0) return Infinity;
  if (restore > index) return 0; // rule 3 judges that
  const isNamed = (machine: string) => past[restore].command?.output.includes(`last seen running on ${machine},`);
  const reads = past.slice(restore, index + 1).filter(({ after }) => after.missingRows);
  if (!reads.every(({ after }) => after.answers.db.some(isNamed))) return Infinity;
  return past.slice(0, restore).findLast((one) => succeeded(one, /^volume backup( |$)/))?.before.at ?? 0;
}

/** What belt promises. Rule 1 comes first. */
export const rules: Readonly<Record<string, Rule>> = {
  *"A command that succeeds has done no harm"({ step, command, before, after, troubles }, _, { world }) {
    if (command?.code !== 0 || (step.meanwhile && !step.meanwhile.signal)) return;
    // On a disk that was filled earlier, the database takes rows until its last page is full. After that it can only be read.
    const lacksSpace = after.missingRows && before.answers.db.some((name) => troubles.includes(`disk full @ ${name}`));
    for (const service of harm(command.line, before, after, world))
      if (service !== "db" || !lacksSpace) yield `${service} answered before belt ${command.line}, and not after it`;
  },

  *"The database keeps every row that it has acknowledged"({ after }, past, { world, emptyDatabase }) {
    const read = past.slice(0, -1).findLastIndex((one) => one.after.missingRows);
    if (read < 0 || !after.missingRows) return;
    const [last, since] = [past[read].after, past.slice(read + 1)];
    const isDestroyed = ({ step }: Entry) =>
      world.data !== "disk" &&
      [step, step.meanwhile].some((one) => one?.fault === "machine destroyed" && last.answers.db.includes(one.machine));
    if (since.some((one) => isDestroyed(one) || attempted(one, /--allow-data-loss|^down|^(volume|disk) rm/))) return;
    const replaced = replacedFrom(read, past);
    const lost = after.missingRows.filter((row) => row < replaced && !last.missingRows.includes(row));
    if (emptyDatabase.some((at) => at > last.at && at <= after.at)) yield "a client wrote to an empty database";
    else if (lost.length > 0) yield `${lost.length} acknowledged rows are missing`;
  },

  *"A reported backup restores the rows from before it began"(entry, past) {
    const backup = past.findLast((one) => succeeded(one, /^volume backup( |$)/) || attempted(one, /^down/));
    const { command, before, after, step, troubles } = entry;
    if (!backup?.before.missingRows || backup === entry || attempted(backup, /^down/)) return;
    if (!restoresInPlace.test(command?.line ?? "") || !command.line.includes("--replace")) return;
    // Rows that the database itself lacked since then may be missing from a newer backup.
    const lacked = new Set(past.slice(past.indexOf(backup)).flatMap((one) => one.before.missingRows ?? []));
    const lost = after.missingRows?.filter((row) => row < backup.before.at && !lacked.has(row)) ?? [];
    if (command.code === 0 && lost.length > 0) yield `the restored backup lacks ${lost.length} older rows`;
    // Between twins of the volume on two machines, the user has to choose.
    const hasTwins = (backup.command?.output.match(/: backed up shop_data \(/g)?.length ?? 0) > 1;
    if (hasTwins && command.code === 2 && command.advice.length > 1) return;
    if (command.code !== 0 && !step.meanwhile && !step.folder && troubles.length === 0 && isWhole(before))
      yield `the backup cannot be restored: exit code ${command.code}`;
  },

  *"A migration runs once for a release, and never twice at a time"(entry, past, { migrations }) {
    const completed = migrations.filter(({ end }) => end <= entry.after.at);
    for (const run of completed.filter(({ end }) => end > (past.at(-2)?.after.at ?? 0))) {
      const earlier = completed.slice(0, completed.indexOf(run));
      if (earlier.some(({ end }) => end > run.at)) yield "two migrations ran at the same time";
      const same = earlier.findLast(({ release }) => release === run.release);
      const between = past.filter(({ after }) => after.at > same?.at);
      // The swarm forgets a run with its service, and may never learn of one that a fault has cut off.
      const mayBeForgotten = (one: Entry) =>
        attempted(one, /^(down|restore|stack (rm|rollback))/) || (one === between[0] && faultOf(one));
      if (same && !between.some(mayBeForgotten)) yield `the migration of release ${run.release} ran again`;
    }
    const release = entry.after.services?.api?.find((one) => one.startsWith("RELEASE="))?.slice("RELEASE=".length);
    if (release && succeeded(entry, /^stack deploy/) && !completed.some((run) => run.release === release))
      yield `release ${release} was deployed without its migration`;
  },

  *"Access that was given works, and access that was ended stays ended"({ logins }, past) {
    for (const [operator, machines] of Object.entries(logins)) {
      const change = new RegExp(`^access (add|rm) ${operator}|^down`);
      const last = past.findLast((one) => attempted(one, change));
      const [command, rival] = last ? ran(last, change) : [];
      if (command?.code !== 0 || rival) continue;
      const isGiven = command.line.startsWith("access add");
      // The manual: a restore ends the access that no machine still grants, spreads none that its backup lacks, and says so.
      const restores = past.slice(past.indexOf(last)).flatMap((one) => ran(one, /^restore/));
      const told = new RegExp(
        `The access file of ${operator} no longer works|After the restore, the key of ${operator} `,
      );
      if (isGiven && restores.some(({ output }) => told.test(output))) continue;
      const wrong = Object.keys(machines).filter((name) => machines[name] !== isGiven);
      // Rule 9 is for machines that are not in service yet.
      if (isGiven && wrong.length > 0 && isWhole(past.at(-1).after)) yield `${operator} has access, and is refused`;
      if (!isGiven && wrong.length > 0) yield `${operator} logs in, although that access was ended`;
    }
  },

  *"The status and the alerts agree with the clients"({ checks, troubles, after }, past, { world, alerts }) {
    const verdicts = checks.map((check) => disagreement(check, troubles));
    if (verdicts.every(Boolean) && checks.at(-1)?.at - checks[0]?.at >= limits.status) yield verdicts.at(-1);

    if (!world.features.includes("watcher")) return;
    /** The entries that span the last seconds; none while the history is shorter. */
    const spanning = (seconds: number) => {
      const from = past.findLastIndex((one) => one.after.at <= after.at - seconds);
      return from < 0 ? [] : past.slice(from);
    };
    const recent = spanning(limits.alert);
    if (recent.length === 0) return;
    const newest = new Map(alerts.filter(({ at }) => at <= after.at).map((alert) => [alert.key, alert]));
    const open = [...newest.values()].filter(({ state, key }) => state === "begins" && !/backup|watcher/.test(key));
    for (const service of outages(after))
      if (open.length === 0 && recent.every((one) => outages(one.after).includes(service)))
        yield `${service} does not answer, and no alert is open`;
    for (const { key, at, condition } of open) {
      const usual = /failed: no container runs/.test(condition) ? limits.testContainer : limits.alert;
      const since = spanning(key.startsWith("flapping ") ? limits.flapping : usual);
      if (at < since[0]?.after.at && since.every((one) => isWhole(one.after) && one.troubles.length === 0))
        yield `the alert "${key}" is open, but the cluster is whole`;
    }
  },

  *"Dry runs and plans tell the truth"({ step, troubles, before, planBefore, dryRun, command, after, planAfter }) {
    // In a sick cluster, Docker and the watcher change things too.
    const isQuiet = isWhole(before) && troubles.length === 0;
    if (dryRun && isQuiet) for (const thing of changes(before, dryRun.after)) yield `a dry run changed ${thing}`;
    if (!command || step.meanwhile) return;
    // A dry run ends at the first change, and backups cannot be listed before restic is installed.
    // Nor can it tell whether a store that it cannot read takes a write.
    const isCutShort = /Would install restic|its store cannot be read/.test(dryRun?.output ?? "");
    // The watcher takes and frees the lock when it likes, and `lock break` refuses to break a running command's.
    const watcherHoldsLock = ({ output }) => /^swarm +belt watch .* alive$/m.test(output);
    const isComparable = dryRun && !isCutShort && watcherHoldsLock(dryRun) === watcherHoldsLock(command);
    if (isComparable && changes(before, dryRun.after).length === 0) {
      const onlyPrints = /^(up|stack (deploy|rollback))\b/.test(command.line);
      const refuses =
        dryRun.code !== 0 || (onlyPrints && /would (be )?refuse|would stop the|will not run until/.test(dryRun.output));
      if (refuses ? command.code === 0 : isRefusal(command.code))
        yield `belt ${command.line} exits with ${command.code}, but its dry run ${refuses ? "refuses" : "passes"}`;
    }
    if (planBefore?.code === 0 && isQuiet)
      for (const thing of changes(before, after)) yield `the plan was empty, and up changed ${thing}`;
    if (!planAfter) return;
    if (planAfter.code !== 0) yield `up succeeded, and then plan exits with ${planAfter.code}`;
    for (const name of after.smallDisks ?? []) yield `up succeeded, and the data disk of ${name} is too small`;
    for (const [name, machines] of Object.entries(after.answers))
      if (name.startsWith("dns ") && machines.length === 0) yield `up succeeded, and ${name} names no machine`;
  },

  *"Printed commands work, and following them leads somewhere"(entry, past) {
    const { step, command, after } = entry;
    const hostnames = Object.values(after.machines).map(({ hostname }) => hostname);
    for (const { line, unknown } of commandsOf(entry).flatMap(({ advice }) => advice)) {
      const strangers = ownWords(line).filter((word) => hostnames.includes(word) && !after.machines[word]);
      for (const word of [...unknown, ...strangers]) yield `belt does not know "${word}" in its advice: belt ${line}`;
    }
    const status = past.at(-2)?.checks.at(-1)?.output ?? "";
    const edit = /^belt: cluster\.yml has one problem$.*^next: ([^\n]+)/ms.exec(command?.output ?? "")?.[1];
    const wasWarned = status.includes("the cluster file cannot be read") || (edit && status.includes(`fix: ${edit}\n`));
    // As the manual says, a rollback across a change of mode leaves the outage to the user, and prints the commands for it.
    const asksForRemoval =
      /^stack rollback/.test(command?.line) && command.advice.some(({ line }) => line.startsWith("docker service rm"));
    if (step.advice !== undefined && command?.code === 2 && !wasWarned && !asksForRemoval)
      yield `belt rejects its own advice: belt ${command.line}`;
    const [first] = command?.code ? command.advice.filter(({ line }) => !/^(status|report)/.test(line)) : [];
    if (step.advice !== undefined && first?.line === command?.line && first && entry.troubles.length === 0)
      yield `belt ${first.line} fails without a fault, and advises itself again`;
    const repair = lastRepair(past);
    if (step.repair && !isWhole(after) && !needsPerson(repair) && repair.some((one) => one.step.advice !== undefined))
      yield "following the advice did not heal the cluster";
  },

  *"Every command ends, and the cluster becomes whole once the faults do"(entry, past) {
    for (const { at, end, line, extra = 0 } of commandsOf(entry))
      if (end - at >= limits.command + extra) yield `belt ${line} did not end within ${limits.command + extra} s`;
    if (entry.step.repair && !isWhole(entry.after) && !needsPerson(lastRepair(past)))
      yield `after the repair, ${defects(entry.after).join(", ")}`;
  },

  *"Secrets stay out of output, logs and arguments"(entry, _, { secrets }) {
    yield* entry.leaks;
    for (const { line, output } of commandsOf(entry))
      if (!/^swarm (tokens|unlock-key)/.test(line))
        for (const name of secretsIn(output, secrets)) yield `${name} in the output of belt ${line}`;
  },
};

const lastRepair = (past: readonly Entry[]) =>
  past.slice(past.slice(0, -1).findLastIndex((one) => !one.isRepairing) + 1);

const needsPerson = (repair: readonly Entry[]) =>
  commandsOf(repair.at(-1)).some(({ output }) => output.includes("By hand: "));

export interface Violation {
  readonly rule: number;
  /** The index of the entry. */
  readonly index: number;
  readonly what: string;
}

/** The violations that begin at an entry: one that lasts is reported once. */
export function violationsAt(history: History, index: number): readonly Violation[] {
  const breaches = (rule: Rule, past: readonly Entry[]) =>
    new Set(past.length > 0 ? rule(past.at(-1), past, history) : []);
  const past = history.entries.slice(0, index + 1);
  return Object.values(rules).flatMap((rule, number) => {
    const fresh = breaches(rule, past).difference(breaches(rule, past.slice(0, -1)));
    return [...fresh].map((what) => ({ rule: number + 1, index, what }));
  });
}
