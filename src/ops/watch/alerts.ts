import type { Ledger, Queued } from "../../core/shared/record.ts";
import { type FindingReport, findingLine } from "../../util/finding.ts";
import { randomHex } from "../../util/random.ts";
import type { Alert } from "./alert-body.ts";

/**
 * Something to tell. The key of a condition is `SUBJECT`, or `SUBJECT: STAGE` for each turn that it takes; each is told once. What
 * `ends` with an `event` has never begun.
 */
export type News = Pick<Alert, "condition" | "event" | "key" | "outcome" | "state">;

/** What is wrong now. */
export interface Wrong {
  /** The text of what is worth an alert, by its key. */
  readonly conditions: ReadonlyMap<string, string>;
  /** The keys of what clients notice, which is alerted even while a command holds the lock. */
  readonly urgent?: ReadonlySet<string>;
  /** Whether a subject is not known to be well again, even without a condition. */
  readonly lasts: (subject: string) => boolean;
}

/** The watcher that tells. */
export interface Teller {
  readonly id: string;
  readonly channels: readonly string[];
  readonly nowMs: number;
}

/** The limits of the queue of one channel. Every manager keeps all queues in memory. */
const most = { alerts: 100, characters: 4000, ageMs: 7 * 86_400_000 };

const found = ". Found: ";

/** The text of an alert with what the diagnosis has found. The alert about its end leaves that out. */
export function withFindings(text: string, findings: readonly FindingReport[]): string {
  return [text, ...findings.map(findingLine)].join(found);
}

/** The last alert of each subject. */
export function lastAlerts(sent: Ledger["alerts"]): ReadonlyMap<string, string> {
  return new Map(Object.entries(sent).map(([key, text]) => [subjectOf(key), text]));
}

/** A key without its stage. */
export function subjectOf(key: string): string {
  return key.replace(/: .*/, "");
}

/** A subject without a stage is no news once any of its stages was told. */
function isTold({ alerts, restored = [] }: Pick<Ledger, "alerts" | "restored">, key: string): boolean {
  return Object.keys(alerts).some((told) => !restored.includes(told) && (told === key || subjectOf(told) === key));
}

/** What has begun or ended since the ledger was written. Pure. */
export function newsOf(ledger: Ledger, { conditions, lasts }: Wrong): readonly News[] {
  const subjects = new Set([...conditions.keys()].map(subjectOf));
  const ended = [...lastAlerts(ledger.alerts).keys()].filter((subject) => !subjects.has(subject) && !lasts(subject));
  return [
    ...[...conditions]
      .filter(([key]) => !isTold(ledger, key))
      .map(([key, condition]) => ({ key, condition, state: "begins" }) as const),
    ...ended.map((key) => ({ key, condition: "", state: "ends" }) as const),
  ];
}

/** The ledger with those of the news that nobody has told yet, and these as they were queued. */
export function withNews(
  before: Ledger,
  news: readonly News[],
  teller: Teller,
): { readonly ledger: Ledger; readonly told: readonly Queued[] } {
  const [alerts, owners] = [{ ...before.alerts }, { ...before.owners }];
  let { restored } = before;
  const told: Queued[] = [];
  for (const one of news) {
    const subject = subjectOf(one.key);
    const last = lastAlerts(alerts).get(subject);
    if (one.state === "begins" ? isTold({ alerts, restored }, one.key) : last === undefined && !one.event) continue;
    const condition = (one.condition || (last?.split(found, 1)[0] ?? "")).slice(0, most.characters);
    // Of failures without end, only the last is kept.
    for (const key of one.event === "failed" ? Object.keys(alerts) : [])
      if (key.startsWith(`${subject}: failed`)) delete alerts[key];
    if (one.state === "begins") [alerts[one.key], owners[subject]] = [condition, teller.id];
    else {
      for (const key of Object.keys(alerts)) if (subjectOf(key) === subject) delete alerts[key];
      delete owners[subject];
    }
    restored = restored?.filter((key) => key !== one.key && key in alerts);
    told.push(queued({ ...one, key: subject, condition }, teller));
  }
  const outbox = bounded([...before.outbox, ...told], teller);
  return { ledger: { alerts, owners, outbox, ...(restored && { restored }) }, told };
}

function queued(news: News, { channels, nowMs }: Teller): Queued {
  return { ...news, id: randomHex(8), at: new Date(nowMs).toISOString(), due: [...channels] };
}

/** A full queue loses its oldest alerts, and begins with one that says so. */
function bounded(all: readonly Queued[], teller: Teller): Queued[] {
  let outbox = all.filter(({ due, at }) => due.length > 0 && teller.nowMs - Date.parse(at) < most.ageMs);
  for (const channel of new Set(outbox.flatMap(({ due }) => due))) {
    const own = outbox.filter(({ due }) => due.includes(channel));
    if (own.length <= most.alerts) continue;
    const lost = own.slice(0, 1 - most.alerts);
    const condition = `alerts up to ${lost.at(-1)?.at} were dropped, because the ${channel} did not accept them and the queue was full`;
    const notice = queued(
      { key: "alerts", state: "ends", event: "dropped", condition },
      { ...teller, channels: [channel] },
    );
    outbox = [notice, ...lost.reduce((left, { id }) => withoutDue(left, id, channel), outbox)];
  }
  return outbox;
}

/** The outbox once a channel is done with an alert. Pure. */
export function withoutDue(outbox: readonly Queued[], id: string, channel: string): Queued[] {
  return outbox
    .map((one) => (one.id === id ? { ...one, due: one.due.filter((other) => other !== channel) } : one))
    .filter(({ due }) => due.length > 0);
}
