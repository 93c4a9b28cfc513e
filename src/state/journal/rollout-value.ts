import { z } from "zod";

/** What a rollout changes on each machine, and the options that it is resumed with. `apply` is whatever the cluster file asks for. */
export const rolloutValueSchema = z.object({
  change: z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("engine"), to: z.string().optional() }),
    z.object({ kind: z.literal("hosts") }),
    z.object({
      kind: z.literal("apply"),
      replaces: z.boolean(),
      only: z.array(z.object({ machine: z.string(), action: z.string().optional() })).optional(),
    }),
    z.object({ kind: z.literal("restart"), atOnce: z.boolean(), engineOnly: z.boolean().optional() }),
    z.object({ kind: z.literal("resize"), size: z.string(), writesFile: z.boolean() }),
    z.object({ kind: z.literal("undo"), since: z.string().optional() }),
  ]),
  options: z.object({
    holdMs: z.number().min(0).optional(),
    /** The stored name of `allowDataLoss`. */
    moveLocalVolumes: z.boolean().optional(),
    copyVolumes: z.boolean().optional(),
    force: z.boolean().optional(),
    allowBadEngine: z.boolean().optional(),
  }),
});
/** A rollout's change and options. */
export type RolloutValue = z.infer<typeof rolloutValueSchema>;
/** What a rollout changes on each machine. */
export type RolloutChange = RolloutValue["change"];
/** The kind of that change. */
export type ChangeKind = RolloutChange["kind"];
export const changeKindSchema = z.enum(["engine", "hosts", "apply", "restart", "resize", "undo"]);

const text = z.string();
const names = z.array(text);
const start = { command: text, startedAt: text, user: text, host: text, fence: z.number() };

const progressSchema = z.object({
  ...rolloutValueSchema.shape,
  ...start,
  flags: names,
  storedAt: text,
  /** Whether the machines that were enlisted last keep their engines. */
  isLive: z.boolean(),
  /** Whether the last run has given a machine its step. Until then it may yet be refused, and earlier failures stand. */
  hasStep: z.boolean(),
  unfinished: names,
  /** Those whose step was begun, and has neither ended nor failed. */
  begun: names,
  done: names,
  /** The last failure of each machine. It `stands` until a later run begins its first step. */
  failures: z.array(z.object({ at: text, machine: text, code: text, spare: text.optional(), stands: z.boolean() })),
  /** The last machine to fail in this step that is none of the rollout's. */
  failedSpare: text.optional(),
  pause: z.object({ at: text, by: text }).optional(),
});
/** How far one rollout has come. */
export type Progress = z.infer<typeof progressSchema>;

const seriesSchema = z.object({
  ...start,
  kind: changeKindSchema,
  commands: names,
  unfinished: z.array(z.object({ machine: text, kind: changeKindSchema, replaces: z.boolean() })),
  /** The machines whose engines it has begun to change, and those of them that are not brought back. */
  machines: names,
  changed: names,
  /** What the machines were that it replaces, and whether it has. */
  former: z.array(z.object({ machine: text, make: text, isReplaced: z.boolean() })),
});
/** Rollouts from a good state of all engines to the next one. `belt rollout undo` takes them back together. */
export type Series = z.infer<typeof seriesSchema>;

/** All that is known of a cluster's rollouts. */
export const rolloutsSchema = z.object({
  last: progressSchema.optional(),
  /** A restart or resize since then. It may be the repair for the other, and hides that only while it is unfinished. */
  power: progressSchema.optional(),
  series: seriesSchema.optional(),
  /** The series that follows once it changes an engine. */
  planned: seriesSchema.optional(),
  /** Whether the hosts' packages were upgraded last, which cannot be undone. */
  wasHosts: z.boolean(),
  /** The machines whose next step leaves their engine as it is. */
  live: names,
  /** The steps under way in the last command. */
  steps: z.array(z.object({ machine: text, at: text })),
  /** How long the steps took in the last run of each kind. */
  times: z.array(
    z.object({ kind: changeKindSchema, replaces: z.boolean(), fence: z.number(), steps: z.number(), ms: z.number() }),
  ),
});
/** The state of a cluster's rollouts, as the journal stores it. */
export type Rollouts = z.infer<typeof rolloutsSchema>;

/** The state before the first rollout. */
export const noRollouts: Rollouts = { wasHosts: false, live: [], steps: [], times: [] };

/** Whether a rollout only switches machines off and on. */
export function isPowerChange(kind: ChangeKind): boolean {
  return kind === "restart" || kind === "resize";
}

/** Whether a series is finished, or undone. */
export function isOver({ unfinished, machines, changed }: Series): boolean {
  return unfinished.length === 0 || (machines.length > 0 && changed.length === 0);
}
