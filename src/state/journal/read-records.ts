import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import { withRolloutKinds } from "./older-rollouts.ts";
import { journalVersion, recordSchema, rolloutsRecordSchema, type StoredLine } from "./records.ts";

/** The highest accepted number: commands continue counting from there. */
const highest = 2 ** 50;

/** The records of a journal's complete lines. */
export interface ReadRecords {
  readonly records: readonly StoredLine[];
  /** Whether they were in an older format: the file must be rewritten before a line is added. */
  readonly migrated: boolean;
}

/**
 * Reads the lines of a journal in any supported version.
 *
 * @throws BeltError `state.damaged` with the file and the line, `state.newer` for a version that this program does not know.
 */
export function readRecords(file: string, lines: readonly string[]): ReadRecords {
  const documents = lines.map((line, index) => parseLine(file, line, index + 1));
  const version = versionOf(file, documents);
  const records = documents.flatMap((document, index) =>
    migrate(withEmptyStop(document), version).map((today) => {
      const parsed = (today["kind"] === "rollouts" ? rolloutsRecordSchema : recordSchema).safeParse(today);
      if (!parsed.success) throw damaged(file, index + 1, parsed.error);
      const { data } = parsed;
      const number = "seq" in data ? data.seq : "fence" in data ? data.fence : 0;
      if (number <= highest) return data;
      throw damaged(file, index + 1, `the number ${number} is too high`);
    }),
  );
  return { records: version < 7 ? withRolloutKinds(records) : records, migrated: version < journalVersion };
}

type Document = Readonly<Record<string, unknown>>;

const documentSchema = z.record(z.string(), z.unknown());

function parseLine(file: string, line: string, number: number): Document {
  try {
    return documentSchema.parse(JSON.parse(line));
  } catch (cause) {
    throw damaged(file, number, cause);
  }
}

/** The version is in the record of the cluster. A journal without it has the current format. */
function versionOf(file: string, documents: readonly Document[]): number {
  const stated = documents.find(({ kind }) => kind === "cluster")?.["version"] ?? journalVersion;
  if (typeof stated !== "number" || !Number.isInteger(stated) || stated < 1)
    throw damaged(file, documents.findIndex(({ kind }) => kind === "cluster") + 1, "this format never existed");
  if (stated <= journalVersion) return stated;
  throw new BeltError("state.newer", `${file} was written by a newer version of beltkit (format ${stated})`, {
    hint: "Use that version, or a newer one.",
  });
}

const optionsSchema = z.object({ providerOptions: z.record(z.string(), z.unknown()) });
const imageSchema = z.object({ image: z.string() });

/** Each step converts a line of one version into lines of the next. */
const migrations: readonly ((document: Document) => readonly Document[])[] = [
  // 1 → 2: an intent can also name a provider.
  (document) => {
    if (document["kind"] !== "intent") return [document];
    const { machine, ...rest } = document;
    return [{ ...rest, on: machine }];
  },
  // 2 → 3: the journal did not record which machines had answered. Assume that each has.
  (document) => {
    const { kind, at, operation, on } = document;

    return kind === "intent" && operation === "create" ? [document, { kind: "met", at, machine: on }] : [document];
  },
  // 3 → 4: the journal did not record the values that the file was read with. The next `up` does.
  (document) => [document],
  // 4 → 5: the journal did not record the images of machines, but the provider options that they were made with.
  (document) => {
    const stored = document["kind"] === "spec" ? optionsSchema.safeParse(document["spec"]).data : undefined;
    const images = Object.entries(stored?.providerOptions ?? {}).flatMap(([provider, options]) => {
      const { image } = imageSchema.safeParse(options).data ?? {};
      return image === undefined ? [] : [{ kind: "image", at: document["at"], provider, image }];
    });
    return [document, ...images];
  },
  // 5 → 6: the journal did not record defaults. They are recalled once the machines are listed.
  (document) => [document],
  // 6 → 7: see `withRolloutKinds`, which needs all lines.
  (document) => [document],
];

/** Converts the outcomes of 0.3.0, which has an empty stop only in words. */
function withEmptyStop(document: Document): Document {
  const { detail } = document;
  const found = typeof detail === "string" && /^no data on (.+?) up to task (\d+), marked (.*)$/.exec(detail);
  if (!found) return document;
  return { ...document, emptyStop: { machineId: found[1], lastTaskMs: Number(found[2]), mark: found[3] } };
}

function migrate(document: Document, from: number): readonly Document[] {
  if (document["kind"] === "cluster" && from < journalVersion) return [{ ...document, version: journalVersion }];
  return migrations
    .slice(from - 1)
    .reduce<readonly Document[]>((current, step) => current.flatMap((one) => step(one)), [document]);
}

function damaged(file: string, line: number, cause: unknown): BeltError {
  return new BeltError("state.damaged", `${file}:${line} is not a journal line that this version can read`, {
    hint: "Restore the file from a copy, or move it away and run `belt refresh`; the machines are not affected.",
    cause,
  });
}
