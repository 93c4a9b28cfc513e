import type { BalancerDriver } from "../../../providers/resources/balancer.ts";
import { type BalancerKind, balancerKind } from "../../../providers/resources/balancer-kind.ts";
import type { ResourceScope } from "../../../providers/resources/resource.ts";
import { placeName } from "../../../state/journal/resource-place.ts";
import { Mutex } from "../../../util/async/concurrency.ts";
import { emit } from "../../context.ts";
import { Haproxy, type HaproxyContext } from "./driver.ts";

/** Each change rewrites the whole configuration, so those of one open cluster take turns. */
const turns = new WeakMap<HaproxyContext["sessions"], Mutex>();

/** The balancer that is the distribution's HAProxy on each machine of the group `on`. Each call asks the machines anew. */
export function haproxyKind(context: HaproxyContext, on: string): BalancerKind {
  const turn = turns.getOrInsertComputed(context.sessions, () => new Mutex());
  const fresh = (): Haproxy => new Haproxy(context, on);
  const driver: BalancerDriver = {
    check: (...args) => fresh().check(...args),
    find: (...args) => fresh().find(...args),
    targets: (...args) => fresh().targets(...args),
    ensure: (...args) => turn.run(() => fresh().ensure(...args)),
    add: (...args) => turn.run(() => fresh().add(...args)),
    drain: (...args) => turn.run(() => fresh().drain(...args)),
    drop: (...args) => turn.run(() => fresh().drop(...args)),
    remove: (...args) => turn.run(() => fresh().remove(...args)),
  };
  return {
    ...balancerKind(driver),
    inspect: async (scope, signal) => {
      const haproxy = fresh();
      // An error here would keep `up` from starting or replacing the very machines that are silent.
      if (scope.balancer && (await haproxy.isUnknown(scope, signal)))
        return {
          changes: [],
          warnings: [`it is unknown whether HAProxy matches the file: no machine of ${on} answers`],
        };
      return await balancerKind(haproxy).inspect(scope, signal);
    },
    ensure: (scope, signal) => turn.run(() => ensure(context, on, scope, signal)),
  };
}

async function ensure(
  context: HaproxyContext,
  on: string,
  scope: ResourceScope,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (!scope.balancer) return [];
  const haproxy = new Haproxy(context, on);
  const keep = async (one: ResourceScope) => (await balancerKind(haproxy).ensure(one, signal)) ?? [];
  if (await haproxy.isUnknown(scope, signal)) {
    emit(context, { event: "note", message: `balancer: no machine of ${on} answers, so HAProxy stays as it is` });
    return [];
  }
  const { onlyFollows, ...whole } = scope;
  if (!onlyFollows) return await keep(scope);
  const found = await haproxy.find(scope, signal);
  if (!found) {
    // If it was set up before, all its machines have been replaced, and only the file still has its settings.
    return context.journal.state.places.has(placeName({ at: "haproxy", group: on })) ? await keep(whole) : [];
  }
  const { pending = [] } = found;
  // Targets first: they must not wait for a new machine's packages.
  const moved = await keep(scope);
  if (pending.length > 0) await haproxy.catchUp(scope, signal);
  return [...pending, ...moved];
}
