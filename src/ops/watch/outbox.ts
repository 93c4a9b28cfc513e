import { z } from "zod";
import type { ClusterContext } from "../../core/context.ts";
import { type Ledger, ledgerSchema, type Queued, type SharedRecord, updateRecord } from "../../core/shared/record.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { Mutex } from "../../util/async/concurrency.ts";
import { messageOf } from "../../util/errors.ts";
import { readTextIfThere, writeFileAtomic } from "../../util/fs/files.ts";
import { parseJson } from "../../util/text/json.ts";
import { type News, newsOf, type Wrong, withNews, withoutDue } from "./alerts.ts";
import { type Channel, channelsOf, RefusedBody, send, sendingMs } from "./channels.ts";
import type { Reporter } from "./reports.ts";

type AlertContext = Pick<ClusterContext, "deps" | "folder" | "spec">;

/** The watchers' record, and a manager that has it. */
export interface Shared {
  readonly manager: ManagerApi;
  readonly record: SharedRecord;
}

/** The format of the queue in the watcher's folder. A file without a version has the first. */
const version = 1;
const ofNewerBelt = z.object({ version: z.number().gt(version) });

/** The pause after a channel has failed, in milliseconds: it doubles each time. */
const backOffMs = { first: 10_000, most: 300_000 };

/** How long a channel gets alerts in one round, in milliseconds: repairs wait meanwhile. */
const turnMs = 5000;

/**
 * Queues alerts, and delivers them. The queue is in the swarm, in the same write as what it tells of, so any watcher delivers what
 * another has left. What is told while no manager answers is queued in the watcher's folder.
 */
export class Outbox {
  readonly #id: string;
  readonly #reporter: Reporter;
  #own: Ledger | undefined;
  #isFileNewer = false;
  /** The swarm's record as this watcher last saw it. */
  #last: SharedRecord | undefined;
  /** Channels finish together: unless they take turns, one's older queue replaces the other's, and an alert is sent again. */
  readonly #changing = new Mutex();
  /** By channel, or by channel and alert if only that was refused. */
  readonly #setbacks = new Map<string, { readonly count: number; readonly untilMs: number }>();
  /** The last alert that each channel has taken: the swarm may not have learned of it. */
  readonly #taken = new Map<Channel, string>();
  /** Since when another watcher is seen to send an alert. */
  readonly #claims = new Map<Channel, { readonly claim: string; readonly sinceMs: number }>();

  constructor(id: string, reporter: Reporter) {
    this.#id = id;
    this.#reporter = reporter;
  }

  /**
   * Takes in the swarm's record. One that has counted fewer alerts than the last has come from a backup, and gets the open alerts back:
   * otherwise their ends would never be sent.
   */
  async follow(manager: ManagerApi, record: SharedRecord, signal: AbortSignal): Promise<SharedRecord> {
    const { alerts, owners, restored, alertCount = 0 } = this.#last ?? record;
    const isOlder = (other: SharedRecord): boolean => (other.alertCount ?? 0) < alertCount;
    const known = { alerts, owners, restored, alertCount };
    this.#last = isOlder(record) ? await updateRecord(manager, (now) => (isOlder(now) ? known : {}), signal) : record;
    return this.#last;
  }

  /** Changes the record, and queues the news of that change with it. */
  async note(
    context: AlertContext,
    manager: ManagerApi,
    change: (record: SharedRecord) => Partial<SharedRecord> & { readonly news?: readonly News[] },
    signal: AbortSignal,
  ): Promise<SharedRecord> {
    let told: readonly Queued[] = [];
    const withTold = (before: SharedRecord): Partial<SharedRecord> => {
      const { news = [], ...rest } = change(before);
      const noted = withNews(before, news, this.#teller(context));
      told = noted.told;
      const alertCount = (before.alertCount ?? 0) + told.length;
      return { ...rest, ...noted.ledger, ...(told.length > 0 && { alertCount }) };
    };
    this.#last = await updateRecord(manager, withTold, signal);
    this.#report(told);
    return this.#last;
  }

  /** Queues what only this watcher can know, such as that no manager answers it. */
  async noteOwn(context: AlertContext, wrong: Wrong, more: readonly News[] = []): Promise<void> {
    const own = await this.#read(context);
    const { ledger, told } = withNews(own, [...newsOf(own, wrong), ...more], this.#teller(context));
    if (told.length > 0) await this.#keep(context, ledger);
    this.#report(told);
  }

  /** Sends what is due, on all channels at once. */
  async deliver(context: AlertContext, shared: Shared | undefined, signal: AbortSignal): Promise<void> {
    await this.#read(context);
    await Promise.allSettled(channelsOf(context.spec).map((channel) => this.#drain(context, channel, shared, signal)));
    signal.throwIfAborted();
  }

  async #drain(
    context: AlertContext,
    channel: Channel,
    shared: Shared | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = context.deps;
    const endMs = clock.elapsed() + turnMs;
    const mayTry = (key: string): boolean =>
      clock.elapsed() < endMs && clock.elapsed() >= (this.#setbacks.get(key)?.untilMs ?? 0);
    const isDue = ({ id, due }: Queued): boolean =>
      due.includes(channel) && mayTry(channel) && mayTry(`${channel} ${id}`);
    for (const alert of (await this.#read(context)).outbox) {
      if (!isDue(alert) || !(await this.#send(context, channel, alert, signal))) continue;
      await this.#changing.run(async () => {
        const own = await this.#read(context);
        await this.#keep(context, { ...own, outbox: withoutDue(own.outbox, alert.id, channel) });
      });
    }
    if (!shared) return;
    for (const alert of shared.record.outbox)
      if (isDue(alert) && !(await this.#sendShared(context, { channel, alert, ...shared }, signal))) return;
  }

  /** Resolves with `false` if another watcher is sending on this channel. */
  async #sendShared(
    context: AlertContext,
    { channel, alert, manager }: Shared & { readonly channel: Channel; readonly alert: Queued },
    signal: AbortSignal,
  ): Promise<boolean> {
    const own = `${this.#id} ${alert.id}`;
    const nowMs = context.deps.clock.elapsed();
    const isFree = (claim: string | undefined): boolean => {
      if (claim === undefined || claim.startsWith(this.#id)) return true;
      if (this.#claims.get(channel)?.claim !== claim) this.#claims.set(channel, { claim, sinceMs: nowMs });
      return nowMs - (this.#claims.get(channel)?.sinceMs ?? nowMs) >= 3 * sendingMs;
    };
    const claimed = await updateRecord(
      manager,
      ({ outbox, sending }) =>
        outbox.some(({ id, due }) => id === alert.id && due.includes(channel)) && isFree(sending[channel])
          ? { sending: { ...sending, [channel]: own } }
          : {},
      signal,
    );
    if (claimed.sending[channel] !== own) return false;
    this.#claims.delete(channel);
    const isTaken = this.#taken.get(channel) === alert.id || (await this.#send(context, channel, alert, signal));
    await updateRecord(
      manager,
      ({ outbox, sending: { [channel]: _, ...sending } }) => ({
        sending,
        ...(isTaken && { outbox: withoutDue(outbox, alert.id, channel) }),
      }),
      signal,
    );
    return true;
  }

  async #send(
    context: AlertContext,
    channel: Channel,
    { due: _, ...alert }: Queued,
    signal: AbortSignal,
  ): Promise<boolean> {
    const ofAlert = `${channel} ${alert.id}`;
    try {
      await send(context, channel, { cluster: context.spec.name, ...alert }, signal);
      this.#taken.set(channel, alert.id);
      for (const key of [channel, ofAlert]) this.#setbacks.delete(key);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      const key = error instanceof RefusedBody ? ofAlert : channel;
      const { count = 0 } = this.#setbacks.get(key) ?? {};
      const untilMs = context.deps.clock.elapsed() + Math.min(backOffMs.first * 2 ** count, backOffMs.most);
      this.#setbacks.set(key, { count: count + 1, untilMs });
      if (count === 0) this.#reporter.event("error", `${messageOf(error)}; the alert stays queued and will be retried`);
      return false;
    }
  }

  #teller({ spec, deps }: AlertContext) {
    return { id: this.#id, channels: channelsOf(spec), nowMs: deps.clock.now() };
  }

  #report(told: readonly Queued[]): void {
    for (const { state, event, condition } of told)
      this.#reporter.event(state === "ends" && !event ? "resolved" : "alert", condition);
  }

  async #read({ folder }: AlertContext): Promise<Ledger> {
    if (this.#own) return this.#own;
    const stored = parseJson(await readTextIfThere(folder.alerts).catch(() => undefined));
    const newer = ofNewerBelt.safeParse(stored).data;
    this.#isFileNewer = newer !== undefined;
    if (newer)
      this.#reporter.event(
        "error",
        `a newer version of beltkit wrote ${folder.alerts} (format ${newer.version}); to deliver the alerts in that file, upgrade beltkit`,
      );
    this.#own ??= ledgerSchema.safeParse(newer ? {} : stored).data ?? ledgerSchema.parse({});
    return this.#own;
  }

  /** With a full disk or a newer file, the queue lasts as long as the process. */
  async #keep({ folder }: AlertContext, ledger: Ledger): Promise<void> {
    this.#own = ledger;
    if (this.#isFileNewer) return;
    await writeFileAtomic(folder.alerts, JSON.stringify({ version, ...ledger }), 0o600).catch(() => {});
  }
}
