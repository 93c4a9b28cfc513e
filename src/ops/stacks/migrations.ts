import type { RawObject } from "../../swarm/engine.ts";
import { isMigration, nameOf } from "../../swarm/stacks/spec.ts";
import type { Verdict } from "../../swarm/tasks/judge.ts";

/** By service, the services that its `depends_on` names. */
export type Needs = ReadonlyMap<string, readonly string[]>;

/** These services, and all that they need, directly or not. Pure. */
export function withNeeded(names: Iterable<string>, needs: Needs): ReadonlySet<string> {
  const found = new Set(names);
  for (const name of found) for (const other of needs.get(name) ?? []) found.add(other);
  return found;
}

interface Ordering {
  readonly services: readonly RawObject[];
  /** Without circles among the migrations and what they need. */
  readonly needs: Needs;
  /** The names of the services that the deploy writes. */
  readonly written: ReadonlySet<string>;
  readonly verdicts: ReadonlyMap<string, Verdict>;
}

/** The migrations that have not completed in their new form. Pure. */
export function dueMigrations({ services, written, verdicts }: Omit<Ordering, "needs">): readonly RawObject[] {
  const isDue = (name: string): boolean => written.has(name) || verdicts.get(name)?.state !== "done";
  return services.filter((spec) => isMigration(spec) && isDue(nameOf(spec)));
}

/**
 * The services that must converge, stage by stage, before a deploy changes the others: the migrations that are due, and what they
 * need and is not up. A service that is up stays as it is until the migrations have succeeded. Pure.
 */
export function stagesOf({ services, needs, written, verdicts }: Ordering): readonly (readonly RawObject[])[] {
  const isUp = (name: string): boolean => (verdicts.get(name)?.ready ?? 0) > 0;
  const due = dueMigrations({ services, written, verdicts }).map(nameOf);
  const needed = withNeeded(due, needs);
  let left = services.filter((spec) => {
    const name = nameOf(spec);
    return isMigration(spec) ? due.includes(name) : needed.has(name) && !isUp(name);
  });
  const stages: (readonly RawObject[])[] = [];
  while (left.length > 0) {
    const names = left.map(nameOf);
    const waits = (spec: RawObject): boolean => {
      const before = withNeeded(needs.get(nameOf(spec)) ?? [], needs);
      return names.some((name) => before.has(name));
    };
    stages.push(left.filter((spec) => !waits(spec)));
    left = left.filter(waits);
  }
  return stages;
}
