import { emit, type LiveCluster } from "../../core/context.ts";
import type { Outcome } from "../../state/result.ts";
import { type LiveStack, withConfigs } from "../../swarm/stacks/live.ts";
import { type Content, contentOf, type Revision } from "../../swarm/stacks/revisions.ts";
import { earlierSecrets, imageOf, isMigration, modeOf, nameOf, withValue } from "../../swarm/stacks/spec.ts";
import { unpinnedSpec } from "../../swarm/tasks/data-spec.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { registryAuthFor } from "../images/login.ts";
import { type Applying, applyStack, isSame } from "./apply.ts";
import type { Comparing } from "./compare/compare.ts";
import { waitsForOwnPort } from "./compare/room.ts";
import { isSettled } from "./converge.ts";
import { type Consent, diffWithWarnings, findStack } from "./deploy.ts";
import { withPins } from "./pins.ts";
import { diffOf, planStack } from "./plan.ts";
import { downIn, originOf } from "./releases.ts";
import type { Sample } from "./sample.ts";
import type { ServiceChange, StackDiff, StackOptions } from "./types.ts";

/** Returns a stack to an earlier revision. Services that later revisions have added are removed, and no migration runs. */
export async function rollBackStack(
  context: LiveCluster,
  { name, to, ...wait }: StackOptions & Pick<Applying, "aside"> & Returning,
  signal: AbortSignal,
): Promise<Outcome> {
  const prepared = await prepare(context, { ...wait, name, to }, signal);
  const outcome = await applyStack(context, { ...wait, ...prepared }, signal);
  for (const message of diffOf(prepared.plan).services.flatMap(changeText)) emit(context, { event: "note", message });
  return outcome;
}

/** What {@link rollBackStack} would do. Changes nothing. */
export async function diffRollback(
  context: LiveCluster,
  request: Returning & Consent,
  signal: AbortSignal,
): Promise<StackDiff> {
  return await diffWithWarnings(context, { ...request, ...(await prepare(context, request, signal)) }, signal);
}

/** A stack, and the revision to return to if it is not the default. */
interface Returning {
  readonly name: string;
  readonly to?: number | undefined;
}

async function prepare(
  context: LiveCluster,
  { to, ...stack }: Returning & Pick<Applying, "aside">,
  signal: AbortSignal,
): Promise<Comparing> {
  const { managers, disks, before, nodesOf, live: own } = await findStack(context, stack, signal);
  const target = targetOf(own, to);
  const { services: stored, networks, salt } = contentOf(target);
  // An old migration must not meet the new data.
  const migrations = new Set([...stored, ...asRunning(own).services].filter(isMigration).map(nameOf));
  const services = stored
    .filter((spec) => !migrations.has(nameOf(spec)))
    .map((spec) => {
      if (!waitsForOwnPort(spec, own.services.get(nameOf(spec))?.spec, managers.observed.nodes)) return spec;
      const message = `${nameOf(spec)} keeps order: stop-first, because its tasks hold their host port on all its nodes`;
      emit(context, { event: "note", message });
      return withValue(spec, ["UpdateConfig", "Order"], "stop-first");
    });
  const logins = new Map(
    services.flatMap((spec) => {
      const login = registryAuthFor(context.spec, imageOf(spec));
      return login ? [[nameOf(spec), login] as const] : [];
    }),
  );
  const live = await withConfigs(managers, { live: own, services }, signal);
  const added = new Set(
    live.revisions.filter(({ by }) => by !== "").flatMap((one) => contentOf(one).services.map(nameOf)),
  );
  const desired = { salt, services, networks, logins, stored: [], pushes: [], credentials: [] };
  const mayRemove = (service: string): boolean =>
    migrations.has(service) ? isAbandoned(service, before) : added.has(service);
  const ofOtherMode = services
    .filter((spec) => modeOf(live.services.get(nameOf(spec))?.spec ?? spec) !== modeOf(spec))
    .map(nameOf);
  // The plan's other refusals come first, so that nobody removes a service only to meet them.
  const staying = new Map([...live.services].filter(([name]) => !ofOtherMode.includes(name)));
  const plan = planStack({ ...live, services: staying }, desired, mayRemove, nodesOf);
  if (ofOtherMode.length > 0) throw otherMode(target, ofOtherMode);
  for (const one of to === undefined ? live.revisions.slice(1) : []) {
    const down = one.number > target.number && one.state === "good" ? downIn(one, live) : [];
    if (down.length > 0) emit(context, { event: "note", message: `skipping ${downText(one, down)}` });
  }
  emit(context, {
    event: "note",
    message: `rolling back to revision ${target.number} from ${target.at.slice(0, 19)}Z`,
  });
  for (const migration of migrations)
    emit(context, {
      event: "note",
      message: `the migration ${migration} is not run again, and its changes to the data are not undone`,
    });
  for (const spec of services) {
    const message = earlierSecrets(live.services.get(nameOf(spec))?.spec ?? spec, spec);
    if (message) emit(context, { event: "note", message });
  }
  const other = to === undefined && otherWayBack(live, target);
  if (other) emit(context, { event: "note", message: other });
  return {
    managers,
    disks,
    before,
    plan: await withPins(context, { plan, managers, disks, before }, signal),
    restores: target.number,
  };
}

/** The fix names the revision: without it, the next rollback would only undo the removal. */
function otherMode({ stack, number }: Revision, names: readonly string[]): BeltError {
  const fix = belt("docker service rm", ...names).and(belt("stack rollback", stack, "--to-revision", String(number)));
  return new BeltError(
    "usage.invalid",
    `the swarm cannot change the mode of ${names.join(", ")} back to that of revision ${number}`,
    {
      reason: "unsupported",
      hint: `A service is down from its removal until the rollback has recreated it. To go ahead: ${fix}`,
    },
  );
}

function downText({ number }: Revision, down: readonly string[]): string {
  return `revision ${number}, in which ${down.join(", ")} did not run`;
}

/** Whether a migration has neither completed nor is at work. The swarm could still start it, under the release that it was not for. */
function isAbandoned(name: string, { services, tasks, verdicts }: Sample): boolean {
  const own = tasks.get(services.find((one) => one.name === name)?.id ?? "") ?? [];
  return !isSettled(verdicts.get(name)) && !own.some(({ state }) => state === "running");
}

/** Where else to go, if the user may have expected another revision. */
function otherWayBack(live: LiveStack, target: Revision): string | undefined {
  const [newest] = live.revisions;
  if (newest?.state !== "good") return undefined;
  const command = ({ number }: Revision): string => `belt stack rollback ${live.name} --to-revision ${number}`;
  if (newest === target) {
    const earlier = releaseBefore(newest, live);
    return (
      earlier &&
      `this undoes the changes that were made by hand since the last deploy; to undo that deploy too: ${command(earlier)}`
    );
  }
  const { restores } = newest;
  if (restores !== undefined && target.number > restores) {
    const further = live.revisions.find((one) => one.number < restores && isRelease(one, live));
    return `this undoes the last rollback${further ? `; to go further back: ${command(further)}` : ""}`;
  }
  if (isSame(comparable(contentOf(newest)), comparable(asRunning(live)))) return undefined;
  return `${live.name} was scaled by hand since its last deploy; to undo only that: ${command(newest)}`;
}

type Specs = Pick<Content, "services">;

function asRunning({ services }: Pick<LiveStack, "services">): Specs {
  return { services: [...services.values()].map(({ asDeployed }) => asDeployed) };
}

/** Only images and replicas have their values: the others may hold credentials, which a rollback does not know. */
function changeText({ service, action, fields }: ServiceChange): readonly string[] {
  if (action === "create") return [`recreated ${service}`];
  if (action !== "update") return []; // each removal has its own note
  const short = (value = "unset"): string => value.replace(/(?<=@sha256:\w{12})\w+/, "");
  const texts = fields.map(({ field, from, to }) =>
    ["image", "deploy.replicas"].includes(field) ? `${field} ${short(from)} → ${short(to)}` : field,
  );
  return [visibleLine(`changed ${service}: ${texts.join(", ")}`)];
}

/** The revision to return to: the release before the last one, or the last good one after a failure or a change by hand. Pure. */
export function targetOf(live: LiveStack, to: number | undefined): Revision {
  const { name, revisions, services } = live;
  const [newest] = revisions;
  const target = to === undefined ? previousRelease(live) : revisions.find(({ number }) => number === to);
  if (target) return target;
  const flawed = to === undefined && revisions.slice(1).find((one) => one.state === "good" && !isRelease(one, live));
  if (flawed)
    throw new BeltError("usage.invalid", `${name} can only return to ${downText(flawed, downIn(flawed, live))}`, {
      reason: "not-applicable",
      hint: `To do that anyway: ${belt("stack rollback", name, "--to-revision", String(flawed.number))}`,
    });
  const lack = to === undefined ? "no earlier good revision" : `no revision ${to}`;
  throw new BeltError(
    "usage.invalid",
    services.size === 0 && !newest ? `the swarm has no stack ${name}` : `${name} has ${lack}`,
    {
      reason: "not-found",
      hint: newest
        ? `List its revisions: belt stack ls ${name}`
        : "A stack has revisions only after its first belt stack deploy. List the stacks: belt stack ls",
    },
  );
}

/** A change by hand is the last thing to undo. Scaling is none: autoscalers do it all the time. */
function previousRelease(live: LiveStack): Revision | undefined {
  const { revisions, services } = live;
  const [newest] = revisions;
  if (!newest) return undefined;
  // A rollback that has failed or was interrupted is tried again: the last good revision is the one that it was to leave.
  if (newest.state !== "good")
    return newest.restores === undefined ? revisions.find((one) => isRelease(one, live)) : newest;
  const running = asRunning({ services });
  if (!isSame(unscaled(comparable(contentOf(newest))), unscaled(comparable(running)))) return newest;
  return (
    releaseBefore(newest, live) ?? revisions.find((one) => isRelease(one, live) && !isSame(contentOf(one), running))
  );
}

function isRelease(revision: Revision, live: LiveStack): boolean {
  return revision.state === "good" && downIn(revision, live).length === 0;
}

function releaseBefore(newest: Revision, live: LiveStack): Revision | undefined {
  const { revisions } = live;
  // What was found running is the release before it, if it was only scaled.
  const scaled = originOf(newest, revisions).by === "" ? unscaled : (content: Specs) => content;
  // A rollback has left the migrations as they were, which does not make it another release than the one that it restored.
  const compared = (content: Specs): Specs =>
    scaled(newest.restores === undefined ? { services: content.services.map(unpinnedSpec) } : comparable(content));
  const current = compared(contentOf(newest));
  return revisions.find((one) => isRelease(one, live) && !isSame(compared(contentOf(one)), current));
}

/** Without what no rollback undoes: the migrations, and the pins. */
function comparable(specs: Specs): Specs {
  return { services: unmigrated(specs).services.map(unpinnedSpec) };
}

function unmigrated({ services }: Specs): Specs {
  return { services: services.filter((spec) => !isMigration(spec)) };
}

function unscaled({ services }: Specs): Specs {
  return { services: services.map((spec) => withValue(spec, ["Mode"], undefined)) };
}
