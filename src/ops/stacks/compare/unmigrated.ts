import { nameOf } from "../../../swarm/stacks/spec.ts";
import { type Finding, problem } from "../../../util/finding.ts";
import { replacesTasks } from "../differences.ts";
import { dueMigrations, withNeeded } from "../migrations.ts";
import type { StackPlan } from "../plan.ts";
import type { Sample } from "../sample.ts";
import { waitFor, waitOf } from "../waiting.ts";

/** Finds the services that would get new tasks at once, while a migration that they depend on waits for data. Pure. */
export function unmigrated({ live, desired, writes }: StackPlan, { verdicts }: Sample): readonly Finding[] {
  const { services, needs = new Map() } = desired;
  // An earlier deploy may have written the migration.
  const waiting = [...live.services.values()].filter(waitOf);
  const written = new Set([...writes, ...waiting].map(({ spec }) => nameOf(spec)));
  const held = dueMigrations({ services, written, verdicts }).filter((spec) => waitFor(live, spec));
  return writes.flatMap(({ spec, changed }) => {
    const [name, own] = [nameOf(spec), waitFor(live, spec)];
    const migration = held.find((one) => withNeeded([name], needs).has(nameOf(one)));
    if (!migration || !replacesTasks(changed) || (own && !own.avoids)) return [];
    const message = `${name} would change before its migration ${nameOf(migration)}, which cannot run while the stack waits for data`;
    const fix = `Deploy only other services with --service, or first run \`${waitFor(live, migration)?.command}\`.`;
    return problem("data.migration-waits", name, message, fix);
  });
}
