import type { RawObject } from "../../swarm/engine.ts";
import { isMigration, nameOf, referencesIn } from "../../swarm/stacks/spec.ts";
import { BeltError } from "../../util/errors.ts";
import { nearest } from "../../util/text/nearest.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { Converted } from "./compose/convert.ts";
import { withNeeded } from "./migrations.ts";
import type { StackFiles } from "./types.ts";

/**
 * Narrows the files to the named services and what those need, and gives the other services apart. Pure.
 *
 * @throws BeltError `usage.invalid`
 */
export function selectServices(
  converted: Converted,
  { name: stack, services: names, prune }: StackFiles,
): { readonly converted: Converted; readonly unselected?: readonly RawObject[] } {
  if (!names) return { converted };
  if (prune)
    throw new BeltError("usage.invalid", "--prune cannot be combined with --service", {
      hint: "To prune, deploy the whole stack without --service.",
    });
  const all = converted.objects.filter(({ kind }) => kind === "service");
  const byName = new Map(all.map((one) => [nameOf(one.spec).slice(stack.length + 1), one]));
  const known = `The Compose files define ${[...byName.keys()].join(", ")}.`;
  if (names.length === 0)
    throw new BeltError("usage.invalid", "the list of services to deploy is empty", { hint: known });
  const named = names.map((name) => {
    const found = byName.get(name) ?? all.find(({ spec }) => nameOf(spec) === name);
    if (found) return found;
    const near = nearest(name, [...byName.keys(), ...all.map(({ spec }) => nameOf(spec))]);
    throw new BeltError("usage.invalid", `the Compose files have no service "${visibleLine(name)}"`, {
      reason: "not-found",
      hint: near === undefined ? known : `Did you mean "${near}"?`,
    });
  });
  // A service must not roll without its migration.
  const awaited = withNeeded(
    named.map(({ spec }) => nameOf(spec)),
    converted.needs,
  );
  const selected = all.filter((one) => named.includes(one) || (isMigration(one.spec) && awaited.has(nameOf(one.spec))));
  const needed = selected.flatMap(({ spec }) => referencesIn(spec));
  const objects = converted.objects.filter(
    (one) => selected.includes(one) || needed.some(({ kind, name }) => kind === one.kind && name === nameOf(one.spec)),
  );
  const unselected = all.filter((one) => !selected.includes(one)).map(({ spec }) => spec);
  return { converted: { ...converted, objects }, unselected };
}
