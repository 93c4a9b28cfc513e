import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import { randomHex } from "../../util/random.ts";
import { parseExactly, parseJson } from "../../util/text/json.ts";
import { despiteConflicts } from "../conflict.ts";
import type { EngineConfigs, RawObject, SwarmConfig } from "../engine.ts";
import { requireKnownFormat } from "../format.ts";
import { labelOf, stackLabel } from "./spec.ts";
import type { ImageChange, StackRevision } from "./types.ts";

/** What a stack is to be. Services refer to networks, secrets and configs by name, and the content of those is not here. */
export interface Content {
  /** Keeps the hashes in names and labels from telling what they were made of. */
  readonly salt: string;
  readonly services: readonly RawObject[];
  readonly networks: readonly RawObject[];
}

/** What a revision's config holds. Its `changes` outlast the revision before it; earlier releases stored none. */
export type StoredContent = Content & { readonly changes?: readonly ImageChange[] | undefined };

/** A revision, as a config of the swarm. It has Docker's label of the stack, so that `docker stack rm` removes it too. */
export interface Revision extends StackRevision {
  readonly stack: string;
  readonly config: SwarmConfig;
  /** By service, the digest of the spec that the engine made of ours, where it did not keep all settings. */
  readonly stored: Readonly<Record<string, string>>;
  /** The services that it records as they were found, and that did not run then. */
  readonly broken?: readonly string[] | undefined;
}

/** The label of a revision, with all of it but its content. */
export const revisionLabel = "belt.revision-of-stack";

const keptPerStack = 5;
/** For the revisions of all stacks: every manager keeps them in memory and in each snapshot. */
const mostBytes = 2 ** 20;
/** Two of one stack must fit, and engines before 28 take no config above 500 KiB. */
const mostBytesOfOne = 480 * 1024;
const mostUnpackedBytes = 64 * 2 ** 20;

const raw = z.record(z.string(), z.unknown());
const contentSchema = z.object({
  format: z.literal(1),
  salt: z.string(),
  services: z.array(raw),
  networks: z.array(raw),
  changes: z
    .array(z.object({ service: z.string(), from: z.string().nullable(), to: z.string().nullable() }))
    .optional(),
});
const labelSchema = z.object({
  number: z.number(),
  state: z.enum(["unfinished", "good", "failed"]),
  by: z.string(),
  at: z.string(),
  restores: z.number().optional(),
  stored: z.record(z.string(), z.string()).default({}),
  broken: z.array(z.string()).optional(),
});

/** The revisions among configs, the newest first. */
export function revisionsAmong(configs: readonly SwarmConfig[]): readonly Revision[] {
  return configs
    .flatMap((config) => {
      const { data } = labelSchema.safeParse(parseJson(config.labels[revisionLabel]));
      return data ? [{ ...data, stack: labelOf({ Labels: config.labels }, stackLabel) ?? "", config }] : [];
    })
    .sort((a, b) => b.number - a.number);
}

/** What users see of a revision's label. */
export function publicRevision({ number, state, by, at, restores }: StackRevision): StackRevision {
  return { number, state, by, at, ...(restores !== undefined && { restores }) };
}

/** @throws BeltError `state.damaged`, `state.newer` */
export function contentOf({ config, number, stack }: Revision): StoredContent {
  requireKnownFormat(config, `revision ${number} of ${stack}`);
  try {
    const text = brotliDecompressSync(config.data, { maxOutputLength: mostUnpackedBytes }).toString();
    return contentSchema.parse(parseExactly(text));
  } catch (cause) {
    throw new BeltError("state.damaged", `revision ${number} of ${stack} is damaged, or a newer belt wrote it`, {
      hint: `Upgrade belt, or remove the revision: belt docker config rm ${config.id}`,
      cause,
    });
  }
}

/** The data of a revision's config. @throws BeltError `usage.invalid` if it is too large. */
export function packed({ salt, services, networks }: Content, changes?: readonly ImageChange[]): Buffer {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 6 };
  const data = brotliCompressSync(JSON.stringify({ format: 1, salt, services, networks, changes }), { params });
  if (data.length <= mostBytesOfOne) return data;
  throw new BeltError("usage.invalid", `the stack's services exceed ${mostBytesOfOne / 1024} KiB when compressed`, {
    reason: "unsupported",
    hint: "Move long values into configs, or split the stack.",
  });
}

/** Stores a revision unless the stack has one of this number, and makes room for it first. */
export async function addRevision(
  configs: EngineConfigs,
  { stack, data, revision }: { readonly stack: string; readonly data: Buffer; readonly revision: StackRevision },
  signal: AbortSignal,
): Promise<void> {
  const stored = await configs.list(revisionLabel, signal);
  // Those of other stacks too: they may go to make room.
  for (const config of stored) requireKnownFormat(config, `the stack revision ${config.name}`);
  const all = revisionsAmong(stored);
  if (all.some((one) => one.stack === stack && one.number === revision.number)) return;
  for (const { config } of surplus(all, stack, data.length)) await configs.remove(config.id, signal);
  const labels = { [stackLabel]: stack, [revisionLabel]: JSON.stringify(revision) };
  await configs.create({ name: `belt-${stack.slice(0, 40)}-${revision.number}-${randomHex(3)}`, labels, data }, signal);
}

/** The revisions that go for a new one of a stack. What a rollback needs goes last, and never for this stack. Pure. */
export function surplus(all: readonly Revision[], stack: string, newBytes: number): readonly Revision[] {
  const stacks = Map.groupBy(all, (one) => one.stack);
  const isLastGood = (one: Revision): boolean => one === stacks.get(one.stack)?.find(({ state }) => state === "good");
  const worth = (one: Revision): number => (isLastGood(one) ? 2 : Number(one.state === "good"));
  const candidates = all
    .filter((one) => !(one.stack === stack && isLastGood(one)))
    .sort((a, b) => worth(a) - worth(b) || a.config.version - b.config.version);
  const own = candidates.filter((one) => one.stack === stack);
  const going = own.slice(0, Math.max(0, (stacks.get(stack)?.length ?? 0) + 1 - keptPerStack));
  let bytes = all.reduce((sum, one) => (going.includes(one) ? sum : sum + one.config.data.length), newBytes);
  for (const one of candidates.filter((other) => !going.includes(other))) {
    if (bytes < mostBytes) break;
    going.push(one);
    bytes -= one.config.data.length;
  }
  return going;
}

/** Records how a revision's command has ended, or that it has begun again. */
export async function markRevision(
  configs: EngineConfigs,
  {
    stack,
    number,
    ...change
  }: Pick<Revision, "stack" | "number" | "state"> & Partial<Pick<Revision, "stored" | "broken">>,
  signal: AbortSignal,
): Promise<void> {
  await despiteConflicts(async () => {
    const now = revisionsAmong(await configs.list(`${stackLabel}=${stack}`, signal)).find(
      (one) => one.number === number,
    );
    if (!now) return;
    requireKnownFormat(now.config, `revision ${number} of ${stack}`);
    const text = JSON.stringify({ ...publicRevision(now), stored: now.stored, broken: now.broken, ...change });
    await configs.setLabels(now.config, { ...now.config.labels, [revisionLabel]: text }, signal);
  });
}
