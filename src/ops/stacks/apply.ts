import { emit, type LiveCluster } from "../../core/context.ts";
import { isKept, mountsOf } from "../../core/data/mounts.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import { keepingStack } from "../../core/run/stack-lease.ts";
import type { Outcome } from "../../state/result.ts";
import { isNameTaken } from "../../swarm/api/refusal.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { RawObject } from "../../swarm/engine.ts";
import {
  findService,
  type LiveStack,
  listServices,
  objectOf,
  readStack,
  withConfigs,
} from "../../swarm/stacks/live.ts";
import {
  addRevision,
  type Content,
  contentOf,
  markRevision,
  packed,
  type Revision,
  surplus,
} from "../../swarm/stacks/revisions.ts";
import {
  isJob,
  isMigration,
  modeOf,
  nameOf,
  replicasOf,
  valueAt,
  withReferences,
  withValue,
} from "../../swarm/stacks/spec.ts";
import { pinnedLike, refuseHalted } from "../../swarm/tasks/data-spec.ts";
import type { Verdict } from "../../swarm/tasks/judge.ts";
import { ownersSpec } from "../../swarm/tasks/temporary-spec.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { digest } from "../../util/digest.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { Finding } from "../../util/finding.ts";
import { confirmScaledDown } from "../drain/scaled-down.ts";
import { inRounds, newClaims, refusedPort, sharedClaims } from "./claims.ts";
import { type Comparing, compareStack } from "./compare/compare.ts";
import { Disks } from "./compare/disks.ts";
import { findingText, refuseFindings } from "./compare/finding.ts";
import { unkeptFiles } from "./compare/image-volumes.ts";
import { isSameNetwork } from "./compare/networks.ts";
import { type Awaited, concludeSettled, converge, isSettled } from "./converge.ts";
import { differences, fieldChanges, isRunTime, replacesTasks } from "./differences.ts";
import { imageChanges } from "./history.ts";
import { stagesOf } from "./migrations.ts";
import { loginHash, type StackPlan } from "./plan.ts";
import { push } from "./push.ts";
import { brokenAmong, replacedBy } from "./releases.ts";
import { removedHaveStopped, removeObject, removeUnneeded, unneededIn } from "./remove.ts";
import { isUnstarted, runMigration } from "./run-migration.ts";
import { nodesRunning, sampler } from "./sample.ts";
import type { StackDiff, StackOptions } from "./types.ts";
import { waitFor, waitingSpec, waitingWarnings } from "./waiting.ts";
import { writeService } from "./write-service.ts";

/** A plan to carry out. */
export type Applying = Comparing & StackOptions & Pick<Awaited, "aside">;

/** One service to write. `isForced` starts tasks that the swarm has given up on. */
interface Write {
  readonly spec: RawObject;
  readonly work: string;
  readonly restarts: boolean;
  readonly isForced?: boolean;
}

/** What is left of a deploy: its writes, the stack before them, and when its wait began if it has had stages. */
interface Remainder extends Pick<Awaited, "before" | "startedMs"> {
  readonly writes: readonly Write[];
}

/** How recent a failed task must be to make a deploy without changes watch its service. Generous, as it compares two hosts' clocks. */
const recentMs = 600_000;

/**
 * Carries out a plan, and waits for the services. The revision is stored first, so that a killed command can be finished or rolled back.
 *
 * @throws BeltError `stack.failed`
 */
export async function applyStack(context: LiveCluster, request: Applying, signal: AbortSignal): Promise<Outcome> {
  const { plan, managers, before, aside } = request;
  const { live, keeps } = plan;
  await using lease = aside && keepingStack(context, { managers, stack: live.name, aside }, signal);
  const applying = lease ? { ...request, aside: lease.aside } : request;
  const results = new RunResults(context);
  const { verdicts } = before;
  const writes = writesOf(plan, verdicts);
  const { unselected } = plan.desired;
  const services = plan.desired.services.filter((spec) => !waitFor(live, spec));
  const isStable = services.every((spec) => {
    const verdict = verdicts.get(nameOf(spec));
    return (
      isSettled(verdict) && verdict?.failures.every(({ updatedMs }) => context.deps.clock.now() - updatedMs > recentMs)
    );
  });
  const [newest] = live.revisions;
  const hasWork = writes.length + plan.creates.length + plan.removes.length > 0;
  const isRecorded = isOnRecord(plan, verdicts);
  const wait = async (rest: Remainder): Promise<void> => {
    const canRollBack = applying.restores === undefined && !isRecorded && live.services.size > 0;
    const hint = (undone: readonly string[]): string =>
      `Fix the cause and deploy again${canRollBack ? rollbackHint(plan, undone) : ""}. All tasks: belt ps ${live.name}`;
    const written = byName(rest.writes);
    const { credentials } = plan.desired;
    if (services.length === 0 && plan.desired.services.length > 0) return;
    if (writes.length > 0 || !isStable)
      await converge(
        context,
        {
          ...applying,
          ...rest,
          scope: live.name,
          title: `the stack ${live.name}`,
          services,
          written,
          credentials,
          hint,
        },
        signal,
      );
    else await concludeSettled(context, applying, verdicts, signal);
  };
  const findings = await compareStack(context, applying, signal);
  refuseFindings(live.name, findings, applying);
  // A rollback leaves migrations alone, and has said so.
  const kept = keeps.filter((name) => applying.restores === undefined || !isJob(live.services.get(name)?.spec ?? {}));
  const left = `services that are no longer in the Compose files were kept: ${kept.join(", ")}; to remove them, deploy with --prune`;
  const warn = (message: string): void => {
    emit(context, { event: "note", message });
    applying.onWarning?.(message);
  };
  for (const message of [...findings.map(findingText), ...waitingWarnings(live.services.values())]) warn(message);
  if (kept.length > 0 && !unselected) warn(left);
  if (applying.restores !== undefined && plan.removes.length > 0)
    emit(context, { event: "note", message: `this rollback removes ${plan.removes.join(", ")}` });
  const hasPushed = await push(context, applying, signal);
  const on = `stack ${live.name}`;
  if (!hasWork && isRecorded) await wait({ writes, before });
  else
    await context.journal.around("update", on, async () => {
      const number = await beginRevision(context, { ...applying, verdicts }, signal);
      const mark = (change: Pick<Revision, "state"> & Partial<Revision>) =>
        markRevision(managers.configs, { stack: live.name, number, ...change }, signal);
      try {
        await createObjects(applying, signal);
        const rest = await migrate(context, { ...applying, writes, number }, signal);
        await write(context, applying, rest.writes, signal);
        await wait(rest);
      } catch (error) {
        if (isBeltError(error, "stack.failed", "engine.refused")) await mark({ state: "failed" });
        throw error;
      }
      const read = () => readStack(managers, live.name, signal);
      let [after, unkept] = await Promise.all([read(), newlyUnkept(context, applying, signal)]);
      for (const found of unkept) warn(findingText(found));
      // An older belt, which knows no lease, may have deployed this stack meanwhile; it then decides what to remove.
      if (after.revisions[0]?.number !== number) return await mark({ state: "good" });
      await removeServices(context, applying, plan.removes, signal);
      if (plan.removes.length > 0) after = await read();
      await mark({
        state: "good",
        broken: unselected && brokenAmong(keeps, verdicts),
        stored: { ...after.revisions[0]?.stored, ...alteredSpecDigests(context, after, plan) },
      });
      await removeUnneeded(managers, after, signal);
    });
  await context.journal.closeOpen((intent) => intent.on === on); // of interrupted commands
  results.changed = hasWork || hasPushed || (newest !== undefined && !isGood(newest) && !isRecorded);
  return conclude(context, results, [], `belt ps ${live.name}`);
}

/** Checks the running tasks of new services, and of those whose mounts may no longer be where their image writes. */
async function newlyUnkept(
  context: LiveCluster,
  { plan: { live, writes }, managers }: Applying,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const specs = writes.flatMap(({ spec, changed }) => {
    const mayMiss = mountsOf(spec).some(isKept) && changed.some(({ path }) => /\.(?:Image|Mounts)\b/.test(path));
    return mayMiss || !live.services.has(nameOf(spec)) ? [spec] : [];
  });
  if (specs.length === 0) return [];
  const [now, disks] = [await sampler(context, managers, live.name)(signal), new Disks(context, managers, signal)];
  const nodesOf = (spec: RawObject) => nodesRunning(now, managers.observed.nodes, nameOf(spec));
  return (await forAll(specs, (spec) => unkeptFiles(disks, spec, nodesOf(spec)))).flat();
}

/** Runs the migrations that are due, each after the services that it needs, and changes no other service. */
async function migrate(
  context: LiveCluster,
  applying: Applying & Remainder & { readonly number: number },
  signal: AbortSignal,
): Promise<Remainder> {
  const { plan, managers } = applying;
  const { needs = new Map(), credentials } = plan.desired;
  const all = plan.desired.services.filter((spec) => !waitFor(plan.live, spec));
  const scope = plan.live.name;
  let { writes, before } = applying;
  const stages = stagesOf({ services: all, needs, written: new Set(byName(writes).keys()), verdicts: before.verdicts });
  if (stages.length === 0) return { writes, before };
  const startedMs = context.deps.clock.elapsed();
  const started: string[] = [];
  for (const services of stages) {
    const own = writes.filter(({ spec }) => services.includes(spec));
    const names = services.map(nameOf);
    const isMigrating = services.every(isMigration);
    const title = isMigrating ? `the migration ${names.join(", ")}` : `the stack ${scope}`;
    const hint = (_: unknown, isLate: boolean): string =>
      [
        started.length > 0
          ? `Apart from ${started.join(", ")}, no other service was changed.`
          : "No other service was changed.",
        isLate ? "To wait longer and then go on, deploy again." : "Fix the cause and deploy again.",
        ...(isMigrating && !isLate
          ? [
              "If the migration needs a new service, name that in its depends_on; if it needs a change to a running service, deploy that first with --service.",
            ]
          : []),
        `The whole log: belt logs ${names.join(" ")}`,
      ].join(" ");
    await write(context, applying, own, signal);
    const stage = { scope, title, services, written: byName(own), before, credentials, startedMs, hint };
    await converge(context, { ...applying, ...stage }, signal);
    started.push(...byName(own).keys());
    writes = writes.filter((one) => !own.includes(one));
    const now = await readStack(managers, scope, signal);
    requireUndisturbed(now, { ...applying, writes });
    before = await sampler(context, managers, scope, before.found)(signal, Promise.resolve([...now.services.values()]));
  }
  return { writes, before, startedMs };
}

/** Other commands may run during a stage, and the writes that were planned before it must not undo their work. */
function requireUndisturbed(
  now: LiveStack,
  { plan: { live }, writes, number }: Pick<Applying, "plan"> & Pick<Remainder, "writes"> & { readonly number: number },
): void {
  const specIn = ({ services }: LiveStack, name: string): RawObject => services.get(name)?.spec ?? {};
  const owners = (spec: RawObject): RawObject => pinnedLike(ownersSpec(spec), spec);
  const names = [...byName(writes).keys()];
  for (const name of names) refuseHalted(specIn(now, name));
  const changed = names.filter(
    (name) => !differences(owners(specIn(live, name)), owners(specIn(now, name))).every(isRunTime),
  );
  if (now.revisions[0]?.number === number && changed.length === 0) return;
  const what = changed.join(", ") || `the stack ${live.name}`;
  throw new BeltError("stack.failed", `someone else changed ${what} while this deploy was waiting`, {
    hint: `The remaining services were not updated. Check what has happened, and then deploy again: belt stack ls ${live.name}`,
  });
}

function byName(writes: readonly Write[]): ReadonlyMap<string, Write> {
  return new Map(writes.map((one) => [nameOf(one.spec), one]));
}

function isGood({ state }: Revision): boolean {
  return state === "good";
}

/** Whether the newest revision needs no change. Deploying only some services does not mark a revision good while others fail. */
function isOnRecord({ live, desired, content, keeps }: StackPlan, verdicts: ReadonlyMap<string, Verdict>): boolean {
  const isWell = live.revisions[0]?.state === "good";
  if (hasOtherNetworks(live.content, content)) return false;
  if (!desired.unselected) return isWell && isSame(live.content, content);
  const names = new Set(desired.services.map(nameOf));
  const services = live.content?.services.filter((spec) => names.has(nameOf(spec))) ?? [];
  return isSame({ services }, desired) && (isWell || !keeps.every((name) => isSettled(verdicts.get(name))));
}

/** Whether the files describe a network differently now. The next deploy tells from the revision that this one has accepted that. */
function hasOtherNetworks(stored: Content | undefined, { networks }: Content): boolean {
  return networks.some((spec) =>
    stored?.networks.some((one) => nameOf(one) === nameOf(spec) && !isSameNetwork(one, spec)),
  );
}

/** The offer of a rollback after a failure, unless Docker has undone all changes by itself. */
function rollbackHint({ live, writes }: StackPlan, undone: readonly string[]): string {
  const [newest] = live.revisions;
  const good = live.revisions.find(isGood);
  const command = `belt stack rollback ${live.name}`;
  if (newest && !good) return "";
  if (undone.length === 0) return `; to roll back: ${command}`;
  // What earlier failed deploys have changed counts too.
  const release = good && good !== newest ? contentOf(good).services : undefined;
  const earlier = [...live.services.values()].filter(
    ({ asDeployed }) =>
      !isMigration(asDeployed) && release && !release.some((spec) => differences(spec, asDeployed).length === 0),
  );
  const now = writes
    .flatMap(({ spec }) => (isMigration(spec) ? [] : nameOf(spec)))
    .filter((name) => !undone.includes(name));
  const left = [...new Set([...now, ...earlier.map(({ name }) => name)])].join(", ");
  return (
    left && `. Docker's automatic rollback does not undo the changes to ${left}; to undo those changes: ${command}`
  );
}

/** Whether two revisions have the same services. */
export function isSame(a: Pick<Content, "services"> | undefined, b: Pick<Content, "services">): boolean {
  const specs = new Map(a?.services.map((spec) => [nameOf(spec), spec]));
  const isIn = (spec: RawObject): boolean => differences(specs.get(nameOf(spec)) ?? {}, spec).length === 0;
  return specs.size === b.services.length && b.services.every(isIn);
}

/** The planned writes, and another try for services that match their files and have failed. */
function writesOf({ writes, desired, live }: StackPlan, verdicts: ReadonlyMap<string, Verdict>): readonly Write[] {
  return desired.services.flatMap((spec): readonly Write[] => {
    const name = nameOf(spec);
    const { changed } = writes.find((one) => one.spec === spec) ?? {};
    const now = live.services.get(name);
    const { state, down = [], running, isOverlooked = false } = verdicts.get(name) ?? {};
    // The scheduler would overlook pending tasks from this write on. If none runs, replacing them costs nothing.
    const onlyWaits = changed !== undefined && state === "unplaced" && running === 0 && modeOf(spec) === "Replicated";
    const isStuck = state === "stuck" || isOverlooked || onlyWaits || (now !== undefined && isUnstarted(now));
    const run = isMigration(spec) && !waitFor(live, spec) ? `Run ${name}` : undefined;
    if (!now) return [{ spec, work: run ?? `Create ${name}`, restarts: false }];
    if (!changed && (!isStuck || waitFor(live, spec))) return [];
    const restarts = replacesTasks(changed ?? []);
    // Any write resumes a paused update, and runs a job again.
    const mayRestart = (valueAt(spec, "TaskTemplate", "RestartPolicy", "Condition") || "any") === "any";
    const isResumed =
      (now.update.endsWith("paused") && mayRestart && down.length === 0) || modeOf(spec).endsWith("Job");
    const isForced = isStuck && !restarts && !isResumed;
    const again = down.length > 0 && down.every(({ error }) => error === "") ? `Start ${name} again` : `Retry ${name}`;
    return [{ spec, work: run ?? (changed ? `Update ${name}` : again), restarts: restarts || isForced, isForced }];
  });
}

/** Whether a plan needs a new revision, and one before it for the services as they were `found`. Pure. */
function revisionsToStore(
  plan: StackPlan,
  verdicts: ReadonlyMap<string, Verdict>,
): { readonly isNew: boolean; readonly found: Content; readonly storesFound: boolean } {
  const { live, content, desired, keeps } = plan;
  const [newest] = live.revisions;
  // Changes made with plain docker are stored as a revision first, so that a rollback returns to them.
  const found = replacedBy(plan);
  // Services that were not selected stay as they are, also in the rollback of this deploy.
  const judged = [...verdicts].filter(([name]) => !(desired.unselected && keeps.includes(name)));
  const isKnownGood = !newest || (isGood(newest) && judged.every(([, verdict]) => isSettled(verdict)));
  const storesFound =
    isKnownGood && found.services.length > 0 && !isSame(live.content, found) && !isSame(content, found);
  return { isNew: !isSame(live.content, content) || hasOtherNetworks(live.content, content), found, storesFound };
}

/** The stack's old revisions that make room for a plan's, and the secrets and configs that nothing needs then. Pure. */
export function expiredBy({ plan, before }: Pick<Applying, "plan" | "before">): NonNullable<StackDiff["deletes"]> {
  const { live, content } = plan;
  const { isNew, storesFound } = revisionsToStore(plan, before.verdicts);
  const [newest] = live.revisions;
  if (!isNew || !newest) return [];
  const going = surplus(storesFound ? [{ ...newest }, ...live.revisions] : live.revisions, live.name, 0);
  const revisions = live.revisions.filter((one) => !going.includes(one));
  const services = new Map(live.services);
  for (const { spec } of plan.writes) {
    const now = services.get(nameOf(spec));
    if (now) services.set(now.name, { ...now, previous: undefined }); // its current spec takes that place
  }
  const dropped = going.map(({ number }) => ({ kind: "revision" as const, name: String(number) }));
  try {
    const objects = unneededIn({ ...live, revisions, services }, content.services);
    return [...dropped, ...objects.map(({ kind, name }) => ({ kind, name }))];
  } catch (error) {
    if (!isBeltError(error, "state.damaged", "state.newer")) throw error;
    return dropped; // a revision that cannot be read may need any of them, so a deploy deletes none
  }
}

/** Stores the plan's revision, or reuses the newest revision if that is identical, and returns its number. */
async function beginRevision(
  context: LiveCluster,
  { plan, managers, restores, verdicts }: Applying & { readonly verdicts: ReadonlyMap<string, Verdict> },
  signal: AbortSignal,
): Promise<number> {
  const { live, content } = plan;
  const { isNew, found, storesFound } = revisionsToStore(plan, verdicts);
  const {
    name: stack,
    revisions: [newest],
  } = live;
  const { clock, username, hostname } = context.deps;
  if (newest && !isNew) {
    const again = { stack, number: newest.number, state: "unfinished" } as const;
    if (!isGood(newest)) await markRevision(managers.configs, again, signal);
    return newest.number;
  }
  let number = newest?.number ?? 0;
  const add = async (data: Buffer, rest: Pick<Revision, "state" | "by" | "restores" | "broken">): Promise<void> => {
    number += 1;
    const revision = { number, at: new Date(clock.now()).toISOString(), ...rest };
    await despiteConflicts(() => addRevision(managers.configs, { stack, data, revision }, signal));
  };
  const before = storesFound ? found : (live.content ?? found);
  const data = packed(content, imageChanges(before.services, content.services));
  if (storesFound) {
    const byHand = live.content && imageChanges(live.content.services, found.services);
    await add(packed(found, byHand), {
      state: "good",
      by: "",
      broken: brokenAmong(found.services.map(nameOf), verdicts),
    });
  }
  await add(data, { state: "unfinished", by: `${username} on ${hostname}`, restores });
  return number;
}

async function createObjects({ plan, managers }: Applying, signal: AbortSignal): Promise<void> {
  await forAll(plan.creates, ({ kind, spec }) =>
    managers.calls.post(`/${kind}s/create`, spec, signal).catch((error: unknown) => {
      if (!isNameTaken(error)) throw error; // its reply was lost
    }),
  );
}

async function write(
  context: LiveCluster,
  applying: Applying,
  writes: readonly Write[],
  signal: AbortSignal,
): Promise<void> {
  const { plan, managers } = applying;
  const live = await withConfigs(
    managers,
    { live: await readStack(managers, plan.live.name, signal), services: plan.desired.services },
    signal,
  );
  // A port or volume that moves to another service must be released first.
  const holdersFor = ({ spec }: Write): readonly string[] =>
    [...live.services.values()].flatMap(({ name, spec: other }) =>
      name !== nameOf(spec) && sharedClaims(newClaims(live, spec), other).length > 0 ? [name] : [],
    );
  const blockers = new Set(writes.flatMap(holdersFor));
  await removeServices(
    context,
    applying,
    plan.removes.filter((name) => blockers.has(name)),
    signal,
  );
  // This also waits for services that an interrupted command removed.
  if (
    writes.some(({ spec }) => newClaims(live, spec).length > 0) &&
    !(await removedHaveStopped(context, { ...applying, stack: live.name }, signal))
  )
    throw new BeltError("timeout", `timed out waiting for the tasks of services removed from ${live.name} to stop`, {
      hint: "Run the same command again.",
    });
  const { rounds, circle } = inRounds(live, writes);
  for (const [index, round] of [...rounds, circle].entries()) {
    if (index > 0 && round.length > 0) await waitForPorts(context, { managers, live, round }, signal);
    await forAll(round, async (one) => {
      emit(context, { event: "work-started", work: one.work });
      await context.lock.assertHeld();
      await writeOne(context, applying, { ...one, live }, signal);
      if (waitFor(live, one.spec)) emit(context, { event: "work-finished", work: one.work, effect: "changed" });
    });
  }
  const shrunk = writes.filter(({ spec }) => {
    const before = live.services.get(nameOf(spec));
    return before && Number(replicasOf(spec)) < Number(replicasOf(before.spec));
  });
  await confirmScaledDown(context, { manager: managers, names: shrunk.map(({ spec }) => nameOf(spec)) }, signal);
}

/** Waits for ports, which the swarm frees shortly after the update that drops them. After a timeout, the next write reports the conflict. */
async function waitForPorts(
  { deps }: Pick<LiveCluster, "deps">,
  {
    managers,
    live,
    round,
  }: Pick<Applying, "managers"> & { readonly live: LiveStack; readonly round: readonly Write[] },
  signal: AbortSignal,
): Promise<void> {
  await poll(deps, { ms: 30_000, what: "the swarm did not free a port" }, signal, async () => {
    const services = await listServices(managers.calls, {}, signal);
    return !round.some(({ spec }) =>
      services.some((other) => other.name !== nameOf(spec) && refusedPort(newClaims(live, spec), other)),
    );
  });
}

async function writeOne(
  context: LiveCluster,
  { managers, plan: { desired } }: Applying,
  { spec: portable, isForced, live }: Write & { readonly live: LiveStack },
  signal: AbortSignal,
): Promise<void> {
  const name = nameOf(portable);
  const before = live.services.get(name);
  const force = ["TaskTemplate", "ForceUpdate"];
  const linked = withReferences(portable, (reference) => objectOf(live, reference) ?? reference);
  const spec = withValue(linked, force, Number(valueAt(before?.spec ?? {}, ...force) ?? 0) + (isForced ? 1 : 0));
  const waiting = waitingSpec(live, spec);
  const writing = { spec: waiting ?? spec, login: desired.logins.get(name), loginHash: loginHash(desired, name) };
  if (!waiting && (isMigration(spec) || before?.oneShot)) return await runMigration(context, managers, writing, signal);
  await despiteConflicts(async () => {
    const now = await findService(managers.calls, name, signal);
    // An earlier attempt succeeded although its reply was lost; repeating it would run the job twice.
    if (now && now.jobIteration > (before?.jobIteration ?? -1) && isJob(spec)) return;
    await writeService(managers.calls, now, writing, signal);
  });
}

async function removeServices(
  context: LiveCluster,
  { plan, managers }: Applying,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  await forAll(names, async (name) => {
    await context.lock.assertHeld();
    const id = plan.live.services.get(name)?.id ?? "";
    if (await removeObject(managers, { kind: "service", id }, signal))
      emit(context, { event: "note", message: `removed ${name}` });
  });
}

/** The digests of the services that the engine did not store as asked, such as an old one that lacks a setting. */
function alteredSpecDigests(
  context: LiveCluster,
  after: LiveStack,
  { live, desired, keeps }: StackPlan,
): Readonly<Record<string, string>> {
  const kept = Object.entries(live.revisions[0]?.stored ?? {}).filter(
    ([name]) => keeps.includes(name) && live.content?.services.includes(live.services.get(name)?.asDeployed ?? {}),
  );
  const entries = desired.services.flatMap((spec) => {
    const { asDeployed } = after.services.get(nameOf(spec)) ?? {};
    const changed = asDeployed ? differences(asDeployed, spec) : [];
    const fields = fieldChanges(changed.filter((one) => !isRunTime(one))).map(({ field }) => field);
    if (fields.length === 0) return [];
    emit(context, {
      event: "note",
      message: `the engine did not keep these settings of ${nameOf(spec)} as written: ${fields.join(", ")}`,
    });
    // The next deploy must see that someone has scaled it.
    return [[nameOf(spec), digest(changed.some(isRunTime) ? { ...asDeployed, Mode: spec["Mode"] } : asDeployed)]];
  });
  return Object.fromEntries([...kept, ...entries]);
}
