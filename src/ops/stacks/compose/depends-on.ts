import type { PlacedCollection, PlacedEntry } from "../../../config/placed-yaml.ts";
import { isJob, isMigration, migrationLabel, nameOf, valueAt, withValue } from "../../../swarm/stacks/spec.ts";
import { isRetriedByEngine } from "../../../swarm/tasks/migration-spec.ts";
import { BeltError } from "../../../util/errors.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { type Needs, withNeeded } from "../migrations.ts";
import type { Recorded } from "./recorder.ts";
import { entriesOf, placesIn, type Source, type Sources } from "./sources.ts";

/** One entry of a service's `depends_on`. Services have the names that the files give them. */
export interface Dependency {
  readonly service: string;
  readonly on: string;
  /** `undefined` in the form of a list, which the client accepts and ignores. */
  readonly condition: string | undefined;
  readonly isRequired: boolean;
  /** Such as `stack.yml:12`. */
  readonly place: string;
}

const completed = "service_completed_successfully";
const conditions = ["service_started", "service_healthy", completed];

/**
 * Takes the conditions of `depends_on` out of files that have a migration, because the client refuses them. All other files stay as
 * they are, and have no dependencies.
 */
export async function takeDependencies(
  sources: Sources,
): Promise<{ readonly sources: Sources; readonly dependencies: readonly Dependency[] }> {
  const unchanged = { sources, dependencies: [] };
  if (!sources.files.some(({ text }) => text?.includes(completed))) return unchanged;
  const read = await Promise.all(sources.files.map(takeFrom));
  const merged = new Map<string, Dependency>();
  for (const one of read.flatMap(({ dependencies }) => dependencies)) {
    const key = `${one.service} ${one.on}`;
    if (one.condition !== undefined || !merged.has(key)) merged.set(key, one);
  }
  const all = [...merged.values()];
  const hasMigration = read.some(({ dependencies }) => dependencies.some(({ condition }) => condition === completed));
  return hasMigration ? { sources: { ...sources, files: read.map(({ file }) => file) }, dependencies: all } : unchanged;
}

/**
 * Marks the jobs whose completion services depend on as migrations. Pure.
 *
 * @throws BeltError `usage.invalid` for dependencies that no deploy can follow.
 */
export function withMigrations(
  stack: string,
  objects: readonly Recorded[],
  all: readonly Dependency[],
): { readonly objects: readonly Recorded[]; readonly needs: Needs; readonly warnings: readonly string[] } {
  const full = (name: string): string => `${stack}_${name}`;
  const specs = new Map(objects.flatMap(({ kind, spec }) => (kind === "service" ? [[nameOf(spec), spec]] : [])));
  const dependencies = all.filter(({ on, isRequired }) => isRequired || specs.has(full(on)));
  for (const one of dependencies) {
    const { service, on, condition } = one;
    const spec = specs.get(full(on));
    if (!spec) refuse(one, `${service} depends on ${on}, which the Compose files do not define`, "Correct the name.");
    if (condition !== undefined && !conditions.includes(condition))
      refuse(
        one,
        `the condition on which ${service} depends on ${on} is unknown`,
        `Write one of ${conditions.join(", ")}.`,
      );
    if (condition === completed && !isJob(spec))
      refuse(
        one,
        `${service} waits for ${on} to complete, but ${on} is not a job`,
        `Give ${on} "deploy: { mode: replicated-job }".`,
      );
  }
  const byService = Map.groupBy(dependencies, ({ service }) => full(service));
  const needs = new Map([...byService].map(([name, own]) => [name, own.map(({ on }) => full(on))]));
  const migrations = new Set(dependencies.filter(({ condition }) => condition === completed).map(({ on }) => full(on)));
  const early = withNeeded(migrations, needs);
  for (const one of dependencies)
    if (early.has(full(one.service)) && withNeeded([full(one.on)], needs).has(full(one.service)))
      refuse(
        one,
        `${one.service} depends on ${one.on}, and so on itself`,
        "Remove one of the dependencies in this circle.",
      );
  const warnings = dependencies
    .filter(({ on, condition }) => condition !== undefined && !early.has(full(on)))
    .map(({ place, service, on }) =>
      visibleLine(
        `${place}: ${service} does not wait for ${on}: a deploy waits only for migrations and what they depend on.`,
      ),
    );
  const marked = objects.map((one) =>
    one.kind === "service" && migrations.has(nameOf(one.spec)) ? asMigration(one) : one,
  );
  const retried = marked
    .filter(({ spec }) => isMigration(spec) && isRetriedByEngine(spec))
    .map(
      ({ spec }) =>
        `${nameOf(spec)} is a global migration with a restart_policy: on a node where it needed a retry, Docker may run it again after an election. To rule that out, remove the restart_policy.`,
    );
  return { objects: marked, needs, warnings: [...warnings, ...retried] };
}

/** A failed migration is tried again only if its files have a restart policy. */
function asMigration(job: Recorded): Recorded {
  const policy = ["TaskTemplate", "RestartPolicy"];
  const spec = valueAt(job.spec, ...policy) ? job.spec : withValue(job.spec, policy, { Condition: "none" });
  return { ...job, spec: withValue(spec, ["Labels", migrationLabel], "true") };
}

function refuse({ place }: Dependency, message: string, hint: string): never {
  throw new BeltError("usage.invalid", visibleLine(`${place}: ${message}`), {
    reason: "bad-file",
    hint: visibleLine(hint),
  });
}

async function takeFrom(
  file: Source,
): Promise<{ readonly file: Source; readonly dependencies: readonly Dependency[] }> {
  const maps = new Set<PlacedCollection>();
  const dependencies = entriesOf((await placesIn(file))?.root, "services").flatMap(({ key: service, value }) => {
    const node = entriesOf(value).find(({ key }) => key === "depends_on")?.value;
    if (node?.kind === "map") maps.add(node);
    return entriesOf(node).map((entry): Dependency => {
      const place = `${file.name}:${entry.line}`;
      if (node?.kind === "list")
        return { service, on: textOf(entry) ?? "", condition: undefined, isRequired: false, place };
      const setting = (name: string) => textOf(entriesOf(entry.value).find(({ key }) => key === name));
      // Anything but a map, such as `db: service_healthy`, is an unknown condition.
      const condition = entry.value.kind === "map" ? (setting("condition") ?? "service_started") : "";
      return { service, on: entry.key, condition, isRequired: setting("required") !== "false", place };
    });
  });
  if (maps.size === 0) return { file, dependencies };
  const lastFirst = [...maps].sort((a, b) => (b.range[0] ?? 0) - (a.range[0] ?? 0));
  return { file: { ...file, text: lastFirst.reduce(emptied, file.text ?? ""), isEdited: true }, dependencies };
}

function textOf(entry: PlacedEntry | undefined): string | undefined {
  return entry?.value.kind === "text" ? entry.value.text : undefined;
}

/** An empty list in place of a map. Its anchor and all line numbers stay. */
function emptied(text: string, { range: [start = 0, end = 0] }: PlacedCollection): string {
  return `${text.slice(0, start)}[]${text.slice(start + 1, end).replace(/[^\r\n]/g, " ")}${text.slice(end)}`;
}
