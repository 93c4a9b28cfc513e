import { compressNames } from "../../util/ranges/ranges.ts";
import type { Machine } from "../provider.ts";
import type {
  AtBalancer,
  Balancer,
  BalancerDriver,
  BalancerPort,
  BalancerSettings,
  BalancerSpec,
  Target,
} from "./balancer.ts";
import type { ResourceChange, ResourceKind, ResourceScope } from "./resource.ts";

/** The kind `balancer`. Commands that take a machine out of service call its driver. */
export interface BalancerKind extends ResourceKind {
  readonly driver: BalancerDriver;
}

/** Whether a kind was made by {@link balancerKind}. */
export function isBalancerKind(kind: ResourceKind): kind is BalancerKind {
  return kind.kind === "balancer" && "driver" in kind;
}

/** The kind of resource for the key `balancer`, from one make of balancer. */
export function balancerKind(driver: BalancerDriver): BalancerKind {
  const settingsFor = (spec: BalancerSpec): BalancerSettings => driver.fit?.(spec) ?? spec;
  const statesAt = (at: AtBalancer, signal: AbortSignal) => driver.states?.(at, signal) ?? driver.targets(at, signal);
  const deletion = ({ clusterId }: ResourceScope, { id }: Balancer): Pick<ResourceChange, "deletes" | "risk"> => ({
    risk: "address-loss",
    deletes: { id, apply: async (signal) => void (await driver.remove(clusterId, signal)) },
  });
  return {
    kind: "balancer",
    key: "balancer",
    stage: "after",
    driver,
    inspect: async (scope, signal) => {
      const spec = scope.balancer;
      const [balancer, checked] = await Promise.all([
        driver.find(scope, signal),
        spec && driver.check(scope, { spec, targets: countTargets(scope, spec) }, signal),
      ]);
      const report = (...changes: readonly ResourceChange[]) => ({
        problems: checked?.problems ?? [],
        ...(checked?.warnings && { warnings: checked.warnings }),
        changes,
      });
      if (!balancer) return spec ? report({ verb: "create", what: creationOf(spec), risk: "none" }) : report();
      const gone = deletion(scope, balancer);
      if (!spec) return report({ verb: "remove", what: `remove the balancer ${balancer.name}`, ...gone });
      if (balancer.unfit !== undefined)
        return report({ verb: "replace", what: `replace the balancer ${balancer.name}: ${balancer.unfit}`, ...gone });
      const moves = movesOf(scope, spec, await statesAt({ scope, balancer }, signal));
      return report(...differences(balancer, settingsFor(spec)), ...describeMoves(moves));
    },
    ensure: async (scope, signal) => {
      const spec = scope.balancer;
      if (!spec) return [];
      const found = await driver.find(scope, signal);
      if (!found && scope.onlyFollows) return [];
      const changes = found ? differences(found, settingsFor(spec)).map(({ what }) => what) : [creationOf(spec)];
      // A balancer that must be replaced keeps serving as it is until the user agrees.
      const stays = found && (changes.length === 0 || scope.onlyFollows || found.unfit !== undefined);
      const at = { scope, balancer: stays ? found : await driver.ensure(scope, { spec, found }, signal) };
      const moves = movesOf(scope, spec, await statesAt(at, signal));
      // Targets without a machine go first: they count against the balancer's limit.
      if (moves.gone.length > 0) await driver.drop(at, moves.gone, signal);
      if (moves.add.length > 0) await driver.add(at, moves.add, signal);
      const leaving = [...moves.drain, ...moves.former];
      if (leaving.length > 0) await driver.drain(at, leaving, signal);
      return [...(stays ? [] : changes), ...describeMoves(moves).map(({ what }) => what)];
    },
    price: async (scope, signal) => {
      const spec = scope.balancer;
      if (!spec || spec.on !== undefined) return undefined;
      return (await driver.check(scope, { spec, targets: countTargets(scope, spec) }, signal)).price ?? {};
    },
    remove: (clusterId, signal) => driver.remove(clusterId, signal),
  };
}

function countTargets({ planned, machines }: ResourceScope, { groups }: BalancerSpec): number {
  return new Set([...planned, ...machines].flatMap(({ name, group }) => (groups.includes(group) ? name : []))).size;
}

function creationOf({ ports, groups, on }: BalancerSpec): string {
  const what = on === undefined ? "create a balancer" : `set up HAProxy on ${on}`;
  return `${what} for ${ports.map(({ port }) => `${port}/tcp`).join(", ")} in front of ${groups.join(", ")}`;
}

/** The changes that give a balancer other settings. */
export function differences(
  found: BalancerSettings & Pick<Balancer, "pending" | "risky">,
  wanted: BalancerSettings,
): readonly ResourceChange[] {
  const update = (what: string, cuts = false): ResourceChange => ({
    verb: "update",
    what,
    risk: cuts ? "cuts-traffic" : "none",
  });
  const ofPorts = wanted.ports.flatMap(({ port, to, check }) => {
    const now = found.ports.find((one) => one.port === port);
    if (!now) return update(`forward ${port}/tcp to port ${to} of the targets`);
    return [
      ...(now.to === to ? [] : [update(`forward ${port}/tcp to port ${to} instead of ${now.to}`, true)]),
      ...(checkText(now.check) === checkText(check) ? [] : [update(`check ${port}/tcp by ${checkText(check)}`, true)]),
    ];
  });
  const closed = found.ports.filter(({ port }) => wanted.ports.every((one) => one.port !== port));
  // A server that does not expect the PROXY header, or misses it, fails every request.
  const ofProxy = update(`turn the PROXY protocol ${wanted.proxyProtocol ? "on" : "off"}`, true);
  return [
    ...ofPorts,
    ...closed.map(({ port }) => update(`stop forwarding ${port}/tcp`, true)),
    ...(found.proxyProtocol === wanted.proxyProtocol || found.ports.length === 0 ? [] : [ofProxy]),
    ...(found.pending ?? []).map((what) => update(what, found.risky?.includes(what))),
  ];
}

function checkText({ port, path }: BalancerPort["check"]): string {
  return path === undefined ? `a connection to port ${port}` : `a request for ${path} on port ${port}`;
}

/** What makes a balancer's targets match the machines. */
interface Moves {
  readonly add: readonly Machine[];
  readonly drain: readonly Machine[];
  /** Targets in service whose group has left `balancer.groups`. That is an edit of the file, which only `up` applies. */
  readonly former: readonly Machine[];
  /** The ids of targets that are no machine of the cluster, or have left the balancer's groups and are drained. */
  readonly gone: readonly string[];
}

function movesOf(
  { machines, service, onlyFollows }: ResourceScope,
  { groups }: BalancerSpec,
  targets: readonly Pick<Target, "id" | "state">[],
): Moves {
  const states = new Map(targets.map(({ id, state }) => [id, state]));
  const wish = ({ id, group }: Machine) =>
    groups.includes(group) || service.get(id) === "out" ? service.get(id) : "former";
  const kept = machines.filter(({ id, group }) => groups.includes(group) || states.get(id) !== "out");
  const ids = new Set(kept.map(({ id }) => id));
  return {
    add: machines.filter((machine) => wish(machine) === "in" && states.get(machine.id) !== "in"),
    drain: machines.filter((machine) => wish(machine) === "out" && states.get(machine.id) === "in"),
    former: machines.filter((machine) => !onlyFollows && wish(machine) === "former" && states.get(machine.id) === "in"),
    // A cloud lists a target for a while after it was dropped.
    gone: targets.flatMap(({ id, state }) => (ids.has(id) || state === "draining" ? [] : id)),
  };
}

function describeMoves({ add, drain, former, gone }: Moves): readonly ResourceChange[] {
  const names = (machines: readonly Machine[]): string => compressNames(machines.map(({ name }) => name));
  const groups = new Set(former.map(({ group }) => `stop sending traffic to the group ${group}`));
  const forgotten = gone.length === 1 ? "a former target" : `${gone.length} former targets`;
  const lines = [
    ...(add.length > 0 ? [`send traffic to ${names(add)}`] : []),
    ...(drain.length > 0 ? [`stop sending traffic to ${names(drain)}`] : []),
    ...(gone.length > 0 ? [`forget ${forgotten}`] : []),
  ];
  return [
    ...lines.map((what): ResourceChange => ({ verb: "update", what, risk: "none", follows: true })),
    ...[...groups].map((what): ResourceChange => ({ verb: "update", what, risk: "cuts-traffic" })),
  ];
}
