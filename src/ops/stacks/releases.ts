import type { RawObject } from "../../swarm/engine.ts";
import type { LiveStack } from "../../swarm/stacks/live.ts";
import { type Content, contentOf, type Revision } from "../../swarm/stacks/revisions.ts";
import { isMigration, nameOf, replicasOf } from "../../swarm/stacks/spec.ts";
import type { Verdict } from "../../swarm/tasks/judge.ts";
import { differences, isRunTime } from "./differences.ts";
import type { StackPlan } from "./plan.ts";

type Specs = readonly RawObject[];

/** The services that were only missing between two releases: someone removed them, or scaled them to 0, to make way for the second. */
function gapsIn(found: Specs, before: Specs, after: Specs): Specs {
  const active = (specs: Specs) => new Set(specs.filter((spec) => replicasOf(spec) !== 0).map(nameOf));
  const names = active(before).intersection(active(after)).difference(active(found));
  return before.filter((spec) => names.has(nameOf(spec)) && !isMigration(spec));
}

/** What a plan replaces: the stack with its changes by hand, and with its gaps filled from the last revision. Pure. */
export function replacedBy({ live, content }: StackPlan): Content {
  const found = [...live.services.values()].map(({ asDeployed }) => asDeployed);
  const { services = [], networks = [] } = live.content ?? {};
  const filled = gapsIn(found, services, content.services).map((spec) => {
    const stopped = live.services.get(nameOf(spec))?.asDeployed;
    return stopped ? { ...stopped, Mode: spec["Mode"] } : spec;
  });
  const all = new Map([...found, ...filled].map((spec) => [nameOf(spec), spec]));
  return { salt: content.salt, networks: filled.length > 0 ? networks : [], services: [...all.values()] };
}

/** Those of the services that have no working task, and are not merely starting. Pure. */
export function brokenAmong(names: readonly string[], verdicts: ReadonlyMap<string, Verdict>): readonly string[] {
  return names.filter((name) => {
    const { state, running, failures = [] } = verdicts.get(name) ?? {};
    return (
      running === 0 && (state === "stuck" || state === "unplaced" || (state === "starting" && failures.length > 0))
    );
  });
}

/** The services that did not run in a revision, and that a return to it would take down. Pure. */
export function downIn(revision: Revision, { revisions, services }: LiveStack): readonly string[] {
  const origin = originOf(revision, revisions);
  const specs = contentOf(origin).services;
  // Up to 0.3.0, what a deploy found was stored with its gaps.
  const before = origin.by === "" && revisions.find(({ number, state }) => number < origin.number && state === "good");
  const later = () => revisions.flatMap((one) => (one.number > origin.number ? contentOf(one).services : []));
  const gaps = before ? gapsIn(specs, contentOf(before).services, later()) : [];
  const mended = specs.filter(
    (spec) =>
      revisions[0]?.state === "good" &&
      revision.broken?.includes(nameOf(spec)) &&
      !differences(services.get(nameOf(spec))?.asDeployed ?? {}, spec).every(isRunTime),
  );
  return [...gaps, ...mended].map(nameOf);
}

/** The revision that a rollback has restored, through any number of rollbacks; any other revision is its own origin. */
export function originOf(revision: Revision, all: readonly Revision[]): Revision {
  const restored = all.find(({ number }) => number === revision.restores && number < revision.number);
  return restored ? originOf(restored, all) : revision;
}
