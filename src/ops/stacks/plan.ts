import type { RawObject, SwarmNode } from "../../swarm/engine.ts";
import { hidingCredentials } from "../../util/credentials.ts";
import { BeltError } from "../../util/errors.ts";
import { claimsOf, newClaims, sharedClaims } from "./claims.ts";
import { type Desired, saltedHash } from "./desired.ts";
import { type Difference, differences, fieldChanges, replacesTasks } from "./differences.ts";
import { type LiveStack, objectOf } from "./live.ts";
import type { Content } from "./revisions.ts";
import {
  contentLabel,
  fitsOn,
  labelOf,
  loginLabel,
  modeOf,
  nameOf,
  type Reference,
  referencesIn,
  stackLabel,
} from "./spec.ts";
import type { ServiceChange, StackDiff } from "./types.ts";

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
}

/** Older engines take only half of that for a config. */
const mostBytes = { secret: 500 * 1024, config: 1000 * 1024 };

/** Networks that every node has. */
const builtIn = /^(?:host|bridge|none|default|nat)$/;

/**
 * Compares a stack with what it should be. Pure.
 *
 * @param mayRemove whether a service that is not desired goes.
 * @throws BeltError `usage.invalid` for what the swarm would refuse halfway.
 */
export function planStack(
  live: LiveStack,
  desired: Desired,
  mayRemove: (service: string) => boolean,
  nodesOf: StackPlan["nodesOf"] = () => [],
): StackPlan {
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
  const plan = {
    live,
    desired,
    creates: [...networks, ...desired.stored].filter((one) => !objectOf(live, one)),
    nodesOf,
    writes,
    removes: left.filter((one) => !kept.includes(one)).map(({ name }) => name),
    keeps: kept.map(({ name }) => name),
    content: { ...desired, services: [...desired.services, ...kept.map(({ asDeployed }) => asDeployed)] },
  };
  for (const one of [...networks, ...desired.stored]) checkObject(live, one);
  for (const spec of desired.services) checkService(plan, spec);
  return plan;
}

/** The value of a service's label for its login; `undefined` without one. */
export function loginHash({ logins, salt }: Desired, service: string): string | undefined {
  const login = logins.get(service);
  return login && saltedHash(salt, login.reveal());
}

function refuse(message: string, hint: string): never {
  throw new BeltError("usage.invalid", message, { hint });
}

function checkObject(live: LiveStack, { kind, name, spec }: StackPlan["creates"][number]): void {
  const bytes = Buffer.byteLength(String(spec["Data"] ?? ""), "base64");
  const own = name.replace(`_${labelOf(spec, contentLabel)}`, "");
  if (kind !== "network" && !spec["Driver"] && (bytes === 0 || bytes >= mostBytes[kind]))
    refuse(
      `the file of the ${kind} ${own} has ${bytes} bytes`,
      `The swarm takes from 1 byte to under ${mostBytes[kind] / 1024} KiB.`,
    );
  const { labels } = objectOf(live, { kind, name }) ?? {};
  if (kind === "network" && labels && labels[stackLabel] !== live.name)
    refuse(`the network ${name} exists, and is not of this stack`, "To use it, write external: true for it.");
  if (labels?.[contentLabel] !== undefined && labels[contentLabel] !== labelOf(spec, contentLabel))
    refuse(
      `the ${kind} ${name} has other content, and keeps its name because no service of this stack uses it`,
      `Give it a new name, or remove it first: belt docker ${kind} rm ${name}`,
    );
}

function checkService(plan: StackPlan, spec: RawObject): void {
  const { live, creates } = plan;
  const name = nameOf(spec);
  const remove = `belt docker service rm ${name}`;
  if (name.length > 63)
    refuse(`the name ${name} is longer than 63 characters`, "Shorten the name of the stack or of the service.");
  if (live.otherServices.some((one) => one.name === name))
    refuse(
      `the service ${name} exists, and is not of this stack`,
      `Rename the service in the file, or remove that one: ${remove}`,
    );
  const now = live.services.get(name);
  if (now && modeOf(now.spec) !== modeOf(spec))
    refuse(
      `the swarm cannot change the mode of ${name}`,
      `Deploy it under another name with --prune, or remove it first: ${remove}`,
    );
  for (const one of referencesIn(spec)) {
    if (
      objectOf(live, one) ||
      objectOf({ objects: creates }, one) ||
      (one.kind === "network" && builtIn.test(one.name))
    )
      continue;
    const create =
      one.kind === "network" ? `network create --driver overlay ${one.name}` : `${one.kind} create ${one.name} FILE`;
    refuse(
      `${name} needs the ${one.kind} ${one.name}, which the swarm does not have`,
      `Create it: belt docker ${create}`,
    );
  }
  checkClaims(plan, spec);
}

/** What a service that goes has, it gives up first. Data is shared only by services that are both desired with it. */
function checkClaims({ live, desired, keeps }: StackPlan, spec: RawObject): void {
  const name = nameOf(spec);
  const claims = newClaims(live, spec);
  for (const other of [...desired.services, ...live.otherServices.map((one) => one.spec)]) {
    const port = other === spec ? undefined : sharedClaims(claims, other).find(({ kind }) => kind === "port");
    if (port) refuse(`${name} cannot publish ${port.title}: ${nameOf(other)} has it`, "Publish another port.");
  }
  for (const other of live.services.values()) {
    const next = desired.services.find((one) => nameOf(one) === other.name);
    const stays = claimsOf(next ?? {}).map(({ title }) => title);
    for (const { kind, title } of sharedClaims(claims, other.spec)) {
      const message = `${name} cannot take over ${title}: ${other.name} has it`;
      if (kind !== "host port" && keeps.includes(other.name))
        refuse(message, "That service has left the files. To remove it first, deploy with --prune.");
      if (kind === "data" && next && !stays.includes(title))
        refuse(message, `Both would write to it for a while. Take it from ${other.name} in a deploy of its own.`);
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
    if (changed.length === 0) return whole("create")(nameOf(spec));
    const isEvicted = nodesOf(nameOf(spec)).some((node) => !fitsOn(spec, node));
    const restarts = isEvicted || replacesTasks(changed) || modeOf(spec).endsWith("Job");
    return { service: nameOf(spec), action: "update", restarts, fields: fieldChanges(changed, hide) };
  });
  return {
    stack: live.name,
    isTakeover: live.services.size > 0 && live.revisions.length === 0,
    isUnfinished: live.revisions.length > 0 && live.revisions[0]?.state !== "good",
    warnings,
    services: [...written, ...removes.map(whole("remove")), ...keeps.map(whole("keep"))],
    creates: creates.map(({ kind, name }) => ({ kind, name })),
  };
}
