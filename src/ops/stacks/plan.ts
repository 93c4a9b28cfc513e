import type { RawObject, SwarmNode } from "../../swarm/engine.ts";
import { type LiveStack, objectOf } from "../../swarm/stacks/live.ts";
import type { Content } from "../../swarm/stacks/revisions.ts";
import {
  contentLabel,
  fitsOn,
  isMigration,
  labelOf,
  listAt,
  loginLabel,
  modeOf,
  nameOf,
  type Reference,
  referencesIn,
  stackLabel,
  valueAt,
} from "../../swarm/stacks/spec.ts";
import { pinnedLike, pinnedSpec, refuseHalted, unpinnedSpec } from "../../swarm/tasks/data-spec.ts";
import { hidingCredentials } from "../../util/credentials.ts";
import { type Finding, refusal } from "../../util/finding.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { claimsOf, inRounds, newClaims, refusedPort, sharedClaims, toleratesWriters } from "./claims.ts";
import { type Desired, saltedHash } from "./desired.ts";
import { type Difference, differences, fieldChanges, replacesTasks } from "./differences.ts";
import type { ServiceChange, StackDiff } from "./types.ts";
import { waitFor } from "./waiting.ts";

/** What makes a stack as desired. */
export interface StackPlan {
  readonly live: LiveStack;
  readonly desired: Desired;
  readonly creates: readonly (Reference & { readonly spec: RawObject })[];
  /** The services to create or update. */
  readonly writes: readonly { readonly spec: RawObject; readonly changed: readonly Difference[] }[];
  /** The services that are not desired: those that go, and those that stay. */
  readonly removes: readonly string[];
  readonly keeps: readonly string[];
  /** The nodes that a service has tasks on now. */
  readonly nodesOf: (service: string) => readonly SwarmNode[];
  /** The whole stack afterwards. */
  readonly content: Content;
  /** Whether services are only restarted or scaled. No files are involved, and `live` has only these services, of any stack. */
  readonly isInPlace?: boolean;
}

/** Older engines take only half of that for a config. */
const mostBytes = { secret: 500 * 1024, config: 1000 * 1024 };

/** Networks that every node has. */
const builtIn = /^(?:host|bridge|none|default|nat)$/;

/**
 * Compares a stack with what it should be. Pure.
 *
 * @param mayRemove whether a service that is not desired goes.
 * @param pins by service, the host name of its new pin; `undefined` ends its pin.
 * @throws BeltError `usage.invalid` with all that the swarm would refuse halfway.
 */
export function planStack(
  live: LiveStack,
  asWritten: Desired,
  mayRemove: (service: string) => boolean,
  nodesOf: StackPlan["nodesOf"] = () => [],
  pins: ReadonlyMap<string, string | undefined> = new Map(),
): StackPlan {
  const inSwarm = (spec: RawObject): RawObject => live.services.get(nameOf(spec))?.spec ?? {};
  for (const spec of asWritten.services) if (!waitFor(live, spec)) refuseHalted(inSwarm(spec));
  const pinned = (spec: RawObject): RawObject => {
    const node = pins.get(nameOf(spec));
    return node ? pinnedSpec(unpinnedSpec(spec), node) : pinnedLike(spec, pins.has(nameOf(spec)) ? {} : inSwarm(spec));
  };
  const desired = { ...asWritten, services: asWritten.services.map(pinned) };
  const names = new Set(desired.services.map(nameOf));
  const left = [...live.services.values()].filter(({ name }) => !names.has(name));
  const kept = left.filter(({ name }) => !mayRemove(name));
  const networks = desired.networks.map((spec) => ({ kind: "network" as const, name: nameOf(spec), spec }));
  const writes = desired.services.flatMap((spec) => {
    const now = live.services.get(nameOf(spec));
    if (!now) return [{ spec, changed: [] }];
    const [from, to] = [labelOf(now.spec, loginLabel), loginHash(desired, now.name)];
    const login = to === undefined || to === from ? [] : [{ path: `Labels.${loginLabel}`, from, to }];
    const changed = [...differences(now.asDeployed, spec), ...login];
    return changed.length === 0 ? [] : [{ spec, changed }];
  });
  // A rollback may have to create these again.
  const keptNetworks = (live.content?.networks ?? []).filter((spec) => {
    const network = { kind: "network", name: nameOf(spec) } as const;
    const isUsed = kept.some(({ asDeployed }) => objectOf({ objects: referencesIn(asDeployed) }, network));
    return isUsed && !objectOf({ objects: networks }, network);
  });
  const plan = {
    live,
    desired,
    creates: [...networks, ...desired.stored].filter((one) => !objectOf(live, one)),
    nodesOf,
    writes,
    removes: left.filter((one) => !kept.includes(one)).map(({ name }) => name),
    keeps: kept.map(({ name }) => name),
    content: {
      ...desired,
      networks: [...desired.networks, ...keptNetworks],
      services: [...desired.services, ...kept.map(({ asDeployed }) => asDeployed)],
    },
  };
  const refused = [
    ...[...networks, ...desired.stored].flatMap((one) => [...checkObject(live, one)]),
    ...desired.services.flatMap((spec) => [
      ...checkService(plan, spec),
      ...checkPorts(plan, spec),
      ...checkData(plan, spec),
    ]),
    ...missingObjects(plan),
  ];
  const circle = inRounds(live, writes).circle.map(({ spec }) => nameOf(spec));
  if (circle.length > 0)
    refused.push(
      refuse(
        `${circle.join(" and ")} wait for each other's ports, and the swarm gives a port to one service at a time`,
        "First deploy one of these services without its ports, then deploy these files again.",
      ),
    );
  if (refused.length > 0) throw refusal("usage.invalid", refused, { reason: "conflict", separator: "\n" });
  return plan;
}

/** The value of a service's label for its login; `undefined` without one. */
export function loginHash({ logins, salt }: Desired, service: string): string | undefined {
  const login = logins.get(service);
  return login && saltedHash(salt, login.reveal());
}

type Refused = Pick<Finding, "message" | "fix">;

function refuse(message: string, fix: string): Refused {
  return { message: visibleLine(message), fix: visibleLine(fix) };
}

/** Source: swarmkit, manager/controlapi/common.go. */
function* checkName(kind: Reference["kind"] | "service", name: string): Generator<Refused> {
  const isHost = kind === "service" || kind === "network";
  if (isHost && name.length > 63)
    yield refuse(`the name ${name} is longer than 63 characters`, `Shorten the name of the stack or of the ${kind}.`);
  if (!/^[a-z0-9](?:[\w.-]*[a-z0-9])?$/i.test(name) || (isHost && name.includes(".")))
    yield refuse(
      `the swarm does not allow the name ${name} for a ${kind}`,
      `Name a ${kind} with letters and digits, and only ${isHost ? "" : "dots, "}- or _ between them.`,
    );
}

function* checkObject(live: LiveStack, { kind, name, spec }: StackPlan["creates"][number]): Generator<Refused> {
  const bytes = Buffer.byteLength(String(spec["Data"] ?? ""), "base64");
  const own = name.replace(`_${labelOf(spec, contentLabel)}`, "");
  if (kind !== "network" && !spec["Driver"] && (bytes === 0 || bytes >= mostBytes[kind]))
    yield refuse(
      `the file of the ${kind} ${own} has ${bytes} bytes`,
      `A ${kind} must not be empty, and must be smaller than ${mostBytes[kind] / 1024} KiB.`,
    );
  const { labels } = objectOf(live, { kind, name }) ?? {};
  if (!labels) yield* checkName(kind, name);
  if (kind === "network" && labels && labels[stackLabel] !== live.name)
    yield refuse(
      `the network ${name} already exists, and does not belong to this stack`,
      "To use that network, mark it external: true in the Compose file.",
    );
}

function* checkService({ live }: StackPlan, spec: RawObject): Generator<Refused> {
  const name = nameOf(spec);
  const remove = `belt docker service rm ${name}`;
  yield* checkName("service", name);
  if (live.otherServices.some((one) => one.name === name))
    yield refuse(
      `the service ${name} already exists, and does not belong to this stack`,
      `Rename the service in the file, or remove the existing service: ${remove}`,
    );
  const now = live.services.get(name);
  if (now && modeOf(now.spec) !== modeOf(spec))
    yield refuse(
      `the swarm cannot change the mode of ${name}`,
      `Rename the service and deploy with --prune, or remove the service first: ${remove}`,
    );
  if (modeOf(spec).endsWith("Job") && spec["UpdateConfig"])
    yield refuse(`${name} is a job, and the swarm does not allow update_config for jobs`, "Remove its update_config.");
}

function missingObjects({ live, creates, desired }: StackPlan): readonly Refused[] {
  const uses = desired.services.flatMap((spec) => referencesIn(spec).map((one) => ({ ...one, user: nameOf(spec) })));
  return [...Map.groupBy(uses, ({ kind, name }) => `${kind} ${name}`).values()].flatMap((same) => {
    const users = [...new Set(same.map(({ user }) => user))];
    return same[0] && !objectOf({ objects: creates }, same[0]) ? (lackOf(live, same[0], users) ?? []) : [];
  });
}

/** The refusal for an external object, if the swarm lacks it. */
export function lackOf(live: LiveStack, { kind, name }: Reference, users: readonly string[]): Refused | undefined {
  if (objectOf(live, { kind, name }) || (kind === "network" && builtIn.test(name))) return undefined;
  const need = `${users.join(", ")} ${users.length === 1 ? "needs" : "need"} the ${kind} ${name}`;
  const quoted = quoteArgument(name);
  if (kind === "network" && live.localNetworks?.includes(name))
    return refuse(
      `${need}, which exists only as a local network on one manager, not as a swarm network`,
      `Replace it: belt docker network rm ${quoted} && belt docker network create --driver overlay --attachable ${quoted}`,
    );
  const create = kind === "network" ? `network create --driver overlay ${quoted}` : `${kind} create ${quoted} FILE`;
  return refuse(`${need}, which the swarm does not have`, `Create it: belt docker ${create}`);
}

/** The way out if a service that stays as it runs is in the way. */
function keptHint({ unselected }: Desired, service: string): string {
  if (unselected?.some((spec) => nameOf(spec) === service))
    return `If the Compose files remove it from ${service}, deploy that service too: add --service ${service}.`;
  return `${service} is no longer in the Compose files. To remove it first, deploy ${unselected ? "the whole stack " : ""}with --prune.`;
}

function* checkPorts({ live, desired, keeps }: StackPlan, spec: RawObject): Generator<Refused> {
  const name = nameOf(spec);
  const ports = claimsOf(spec).filter(({ kind }) => kind !== "data");
  const twice = [...Map.groupBy(ports, ({ key }) => key)].find(([, same]) => same.length > 1);
  if (twice) yield refuse(`${name} publishes port ${twice[0]} twice`, "Publish it once.");
  const meshed = listAt(spec, "EndpointSpec", "Ports").some(({ PublishMode }) => PublishMode !== "host");
  if (meshed && valueAt(spec, "EndpointSpec", "Mode") === "dnsrr")
    yield refuse(
      `${name} cannot have ports in the routing mesh with endpoint_mode: dnsrr`,
      "Publish them with mode: host, or remove the endpoint_mode.",
    );
  const claims = newClaims(live, spec).filter(({ kind }) => kind !== "data");
  if (claims.length === 0) return;
  const own = desired.services.filter((one) => one !== spec).map((one) => ({ name: nameOf(one), spec: one }));
  for (const other of [...own, ...live.otherServices, ...keeps.flatMap((one) => live.services.get(one) ?? [])]) {
    const { ours, theirs } = refusedPort(claims, other) ?? {};
    if (!ours || !theirs) continue;
    const mode = ours.kind === theirs.kind ? "" : theirs.kind === "port" ? " in the routing mesh" : " in host mode";
    yield refuse(
      `${name} cannot publish ${ours.title}: ${other.name} already publishes that port${mode}`,
      keeps.includes(other.name) ? keptHint(desired, other.name) : "Publish another port.",
    );
  }
}

/** What a service that goes has, it gives up first. Data is shared only by services that are both desired with it. */
function* checkData({ live, desired, keeps }: StackPlan, spec: RawObject): Generator<Refused> {
  const claims = newClaims(live, spec).filter(({ kind }) => kind === "data");
  for (const other of claims.length > 0 ? live.services.values() : []) {
    if (isMigration(other.spec)) continue; // it works on the data of other services, and a rollback leaves it in place
    if (toleratesWriters(spec) && toleratesWriters(other.spec)) continue;
    const next = [...desired.services, ...(desired.unselected ?? [])].find((one) => nameOf(one) === other.name);
    for (const claim of sharedClaims(claims, other.spec)) {
      const message = `${nameOf(spec)} cannot take over ${claim.title}: ${other.name} still mounts it`;
      if (!next && keeps.includes(other.name)) yield refuse(message, keptHint(desired, other.name));
      if (next && sharedClaims([claim], next).length === 0)
        yield refuse(
          message,
          `Both services would write to it during the update. Remove the mount from ${other.name} in a separate deploy first.`,
        );
    }
  }
}

/** A plan as users see it. */
export function diffOf(
  { live, desired, creates, writes, removes, keeps, nodesOf }: StackPlan,
  warnings: readonly string[] = [],
): StackDiff {
  const hide = hidingCredentials(desired.credentials);
  const whole = (action: ServiceChange["action"]) => (service: string) => ({
    service,
    action,
    restarts: false,
    fields: [],
  });
  const written = writes.map(({ spec, changed }): ServiceChange => {
    const order = isMigration(spec) && { runsFirst: true as const };
    if (changed.length === 0) return { ...whole("create")(nameOf(spec)), ...order };
    const isEvicted = nodesOf(nameOf(spec)).some((node) => !fitsOn(spec, node));
    const restarts = isEvicted || replacesTasks(changed) || modeOf(spec).endsWith("Job");
    return { service: nameOf(spec), action: "update", restarts, fields: fieldChanges(changed, hide), ...order };
  });
  return {
    stack: live.name,
    isTakeover: live.services.size > 0 && live.revisions.length === 0,
    isUnfinished: live.revisions.length > 0 && live.revisions[0]?.state !== "good",
    warnings,
    services: [...written, ...removes.map(whole("remove")), ...(desired.unselected ? [] : keeps).map(whole("keep"))],
    creates: creates.map(({ kind, name }) => ({ kind, name })),
  };
}
