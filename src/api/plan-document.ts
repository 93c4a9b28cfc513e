import { z } from "zod";
import { changeActions, countActions } from "../core/plan/plan.ts";
import type { Plan } from "../core/plan/planned.ts";
import { valuesIn } from "../core/plan/wordings.ts";
import { digest } from "../util/digest.ts";
import { BeltError } from "../util/errors.ts";
import { type Agreement, agreementTo } from "./approvals.ts";
import type { Cluster } from "./types.ts";

/** What is read of a written plan; the rest is for people and scripts. */
const schema = z.object({
  version: z.literal(1),
  cluster: z.string(),
  /** `null` if nothing of the cluster was created yet. */
  clusterId: z.string().nullable(),
  changes: z.array(
    z.object({
      action: z.string(),
      machine: z.string(),
      reason: z.string(),
      values: z.array(z.string()).readonly().optional(),
    }),
  ),
  agreement: z.object({
    actions: z.array(
      z.object({
        action: z.enum(["restart-engine", "replace", "demote", "destroy", "configure"]),
        name: z.string(),
        id: z.string(),
      }),
    ),
    noSpare: z.boolean(),
    only: z
      .array(
        z.object({
          machine: z.string(),
          action: z.enum(changeActions).optional(),
          inspected: z.literal(true).optional(),
        }),
      )
      .optional(),
  }),
  digest: z.string(),
});

/** A plan as the JSON document of `belt plan --json`, without its version. */
export function planJson(
  cluster: string,
  { changes, findings, blockers = [], prices, images = [], fallbacks, engine, swarmError, swarm }: Plan,
): Readonly<Record<string, unknown>> {
  const seen = {
    changes,
    findings,
    blockers,
    prices,
    images,
    ...(fallbacks && { fallbacks }),
    ...(engine && { engine }),
    swarm,
    swarmError: swarmError ?? null,
  };
  return { cluster, ...seen, summary: countActions(changes) };
}

/** The text of a plan that can be reviewed, and applied later unchanged. */
export function writePlan(cluster: Cluster, plan: Plan): string {
  const document = {
    version: 1,
    ...planJson(cluster.name, plan),
    changes: plan.changes.map((change) => ({ ...change, values: valuesOf(change) })),
    clusterId: idOf(cluster),
    guard: plan.disturbs.guard,
    agreement: agreementTo(plan),
  };
  return `${JSON.stringify({ ...document, digest: digest(document) }, undefined, 2)}\n`;
}

/** A written plan. */
export interface WrittenPlan {
  /** Names it in messages. */
  readonly file: string;
  readonly text: string;
}

/**
 * The agreement in a written plan, for {@link Cluster.up}. Checks that it is for this cluster, is unedited, and covers all changes
 * needed now.
 *
 * @throws BeltError `usage.invalid` for a text that is not an unedited plan by {@link writePlan}; `guard.changed`.
 */
export function readPlan({ file, text }: WrittenPlan, cluster: Cluster, now: Plan): Agreement {
  const planned = parse(file, text);
  if (planned.cluster !== cluster.name || planned.clusterId !== idOf(cluster))
    throw new BeltError(
      "usage.invalid",
      `${file} is a plan for another cluster: ${whose(planned)}; this is ${whose({ cluster: cluster.name, clusterId: idOf(cluster) })}`,
      { reason: "conflict", hint: `Name that cluster: belt up --cluster ${planned.cluster} --plan ${file}` },
    );
  const saved = planned.changes.map(keyOf);
  // Until a cluster exists, each command draws another id for it, and that is part of the names of its resources.
  const drawn = (key: string) => (planned.clusterId === null && key.match(/\b[\da-f]{32}\b/g)) || [];
  const known = new Set(saved.flatMap((key) => [key, ...drawn(key).map((id) => key.replaceAll(id, cluster.id))]));
  const isKnown = (change: SavedChange): boolean =>
    known.has(keyOf(change)) || known.has(JSON.stringify([change.action, change.machine, change.reason]));
  // Targets and records follow the machines, whose own changes are compared.
  const compared = now.changes.filter(
    ({ resource, inspected, values }) => !resource?.follows && (!inspected || values),
  );
  const more = compared.filter((change) => !isKnown(change));
  const [first] = more;
  if (!first) return planned.agreement;
  const others = more.length === 1 ? "" : `, and ${more.length - 1} more`;
  throw new BeltError(
    "guard.changed",
    `the plan has changed since ${file} was written: ${first.action} ${first.machine} (${first.reason})${others}; nothing was done`,
    { hint: `Write a new plan: ${again(file)}` },
  );
}

type SavedChange = z.infer<typeof schema>["changes"][number];

function valuesOf({ values, reason }: SavedChange): readonly string[] | undefined {
  return values ?? valuesIn(reason);
}

/** A description that belt cannot take apart is one value. */
function keyOf(change: SavedChange): string {
  return JSON.stringify([change.action, change.machine, valuesOf(change) ?? change.reason]);
}

function parse(file: string, text: string): z.infer<typeof schema> {
  try {
    const { digest: stated, ...document } = z.looseObject({ digest: z.string() }).parse(JSON.parse(text));
    if (stated === digest(document)) return schema.parse({ ...document, digest: stated });
  } catch (cause) {
    throw notAPlan(file, cause);
  }
  throw notAPlan(file);
}

function notAPlan(file: string, cause?: unknown): BeltError {
  return new BeltError("usage.invalid", `${file} was not written by belt plan --out, or has been edited`, {
    reason: "bad-file",
    hint: again(file),
    cause,
  });
}

const again = (file: string): string => `belt plan --out ${file}`;

const whose = ({ cluster, clusterId }: { readonly cluster: string; readonly clusterId: string | null }): string =>
  `${cluster} (${clusterId ?? "nothing created yet"})`;

function idOf(cluster: Cluster): string | null {
  return cluster.state.journal().some(({ kind }) => kind === "cluster") ? cluster.id : null;
}
