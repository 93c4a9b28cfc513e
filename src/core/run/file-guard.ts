import type { SwarmObject } from "../../swarm/engine.ts";
import { messageOf } from "../../util/errors.ts";
import { appliedKeys, isCheckout } from "../applied-keys.ts";
import { type ClusterContext, emit } from "../context.ts";
import {
  type Applied,
  describeChanges,
  markSeen,
  refusalOf,
  standingOf,
  wasWatched,
  withApplied,
} from "../shared/applied-file.ts";
import { effectOf, settingsOf } from "../shared/file-settings.ts";
import type { EditedFile } from "./file-edit.ts";

/** What a command does with the cluster file. */
export interface FileUse {
  /** The edited cluster file. */
  readonly file?: EditedFile | undefined;
  /** Whether it applies the file: the cluster becomes the one in use, and later commands read the file with the same values. */
  readonly appliesFile?: boolean;
  /** Whether it does only a part of the command's work, and so does not complete an interrupted one. */
  readonly isPartial?: boolean;
  /** The keys that it enforces on what exists, if it does not apply the file. `*` stands for each group. */
  readonly enforces?: readonly string[];
  /** Whether it may undo what others have applied. */
  readonly allowRevert?: boolean | undefined;
}

/** Compares one command's cluster file with the applied one, and records what the command has applied. */
export class FileGuard {
  readonly #context: ClusterContext;
  readonly #use: FileUse;
  #labels: SwarmObject["labels"] | undefined;
  #isBehind = false;
  #applied: Applied | undefined;

  /** @param context with the file as it was before the command's edit. */
  constructor(context: ClusterContext, use: FileUse) {
    this.#context = context;
    this.#use = use;
  }

  /** Whether watchers follow a file that this command replaces, even if this folder never had `watch`. */
  get replacesWatched(): boolean {
    return this.#use.appliesFile === true && wasWatched(this.#labels ?? {});
  }

  /** Called when the first manager has answered. @throws BeltError `guard.changed` */
  async check({ labels }: SwarmObject): Promise<void> {
    if (this.#labels) return;
    const context = this.#context;
    const { appliesFile, enforces = [], allowRevert, file } = this.#use;
    const standing = await standingOf(context, labels, file?.change.after);
    const refusal = refusalOf(context, standing, appliesFile ? undefined : enforces);
    if (refusal && !allowRevert) throw refusal;
    this.#labels = labels;
    this.#isBehind = standing.lacking.length > 0;
    if (!this.#isBehind && !file && standing.reverted.length === 0) await markSeen(context, standing.news);
    if (this.#isBehind && !appliesFile && !context.stale)
      emit(context, { event: "note", message: `this cluster file lacks ${describeChanges(standing.lacking)}` });
  }

  /** Reads the file as the command applies it: the user may edit it while the command runs. */
  async read(): Promise<void> {
    const context = this.#context;
    const { appliesFile, isPartial, file } = this.#use;
    const isWhole = appliesFile && !isPartial;
    if (context.stale || !(isWhole || file)) return;
    this.#applied = {
      settings: await settingsOf(context, file?.change.after || undefined),
      effect: file ? undefined : effectOf(context),
      before: isWhole ? undefined : await settingsOf(context),
      isPipeline: isCheckout(context, await appliedKeys(context)),
    };
  }

  /** Writes nothing if the swarm has these settings already. */
  async record(signal: AbortSignal): Promise<void> {
    const [context, applied, met] = [this.#context, this.#applied, this.#labels];
    if (!applied || !met) return;
    const change = async (now: SwarmObject["labels"]): Promise<SwarmObject["labels"]> => {
      const next = withApplied(context, now, applied);
      if (!applied.before || !this.#isBehind) await markSeen(context, next.at);
      return next.labels;
    };
    const { labels, at } = withApplied(context, met, applied);
    if (Object.entries(labels).every(([key, text]) => met[key] === text)) return;
    await context.lock.label(change, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      if (at === undefined) return; // a first record has no change that could be undone
      const message = `could not record this cluster file in the swarm, so an older copy can undo it until the next belt up: ${messageOf(error)}`;
      emit(context, { event: "note", message });
    });
  }
}
