import type { RawObject } from "../../swarm/engine.ts";
import { hidingCredentials } from "../../util/credentials.ts";
import { BeltError } from "../../util/errors.ts";
import { type Desired, saltedHash } from "./desired.ts";
import { type Difference, differences, fieldChanges, replacesTasks } from "./differences.ts";
import { type LiveStack, objectOf } from "./live.ts";
import type { Content } from "./revisions.ts";
import {
  contentLabel,
  ingressPorts,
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
  /** The whole stack afterwards. */
  readonly content: Content;
}

/** Networks that every node has. */
const builtIn = /^(?:host|bridge|none|default|nat)$/;

/**
 * Compares a stack with what it should be. Pure.
 *
 * @param mayRemove whether a service that is not desired goes.
 * @throws BeltError `usage.invalid` for what the swarm would refuse halfway.
 */
export function planStack(live: LiveStack, desired: Desired, mayRemove: (service: string) => boolean): StackPlan {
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
  const { labels } = objectOf(live, { kind, name }) ?? {};
  if (kind === "network" && labels && labels[stackLabel] !== live.name)
    refuse(`the network ${name} exists, and is not of this stack`, "To use it, write external: true for it.");
  if (labels?.[contentLabel] !== undefined && labels[contentLabel] !== labelOf(spec, contentLabel))
    refuse(
      `the ${kind} ${name} has other content, and keeps its name because no service of this stack uses it`,
      `Give it a new name, or remove it first: belt docker ${kind} rm ${name}`,
    );
}

function checkService({ live, creates, content }: StackPlan, spec: RawObject): void {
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
  const ports = ingressPorts(spec);
  if (ports.length === 0) return;
  for (const other of [...content.services, ...live.otherServices.map((one) => one.spec)]) {
    const port = other === spec ? undefined : ingressPorts(other).find((one) => ports.includes(one));
    const isLeftOver =
      labelOf(other, stackLabel) === live.name && live.services.get(nameOf(other))?.asDeployed === other;
    if (port !== undefined)
      refuse(
        `${name} cannot publish port ${port}: ${nameOf(other)} has it`,
        isLeftOver ? "That service has left the files. To remove it, add --prune." : "Publish another port.",
      );
  }
}

/** A plan as users see it. */
export function diffOf({ live, desired, creates, writes, removes, keeps }: StackPlan): StackDiff {
  const hide = hidingCredentials(desired.credentials);
  const whole = (action: ServiceChange["action"]) => (service: string) => ({
    service,
    action,
    restarts: false,
    fields: [],
  });
  const written = writes.map(({ spec, changed }): ServiceChange => {
    if (changed.length === 0) return whole("create")(nameOf(spec));
    const restarts = replacesTasks(changed) || modeOf(spec).endsWith("Job");
    return { service: nameOf(spec), action: "update", restarts, fields: fieldChanges(changed, hide) };
  });
  return {
    stack: live.name,
    isTakeover: live.services.size > 0 && live.revisions.length === 0,
    services: [...written, ...removes.map(whole("remove")), ...keeps.map(whole("keep"))],
    creates: creates.map(({ kind, name }) => ({ kind, name })),
  };
}
