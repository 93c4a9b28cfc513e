import type { ClusterEngine } from "../../../state/journal/state.ts";
import { BeltError } from "../../../util/errors.ts";
import { engineIn, suitsFromDistro } from "../../plan/engine-choice.ts";
import { isAtLeast, matchesVersion } from "../../plan/engine-versions.ts";
import { faultsOf, isSound, mayUseDocker } from "../../plan/known-bad.ts";
import { requireFit } from "../inspect/fitness.ts";
import { readHostFacts } from "../inspect/host-facts.ts";
import { type InspectContext, inspectingFirst, type Step, type StepContext, type StepResult } from "../steps/step.ts";
import { waitReady } from "../steps/wait-ready.ts";
import { installPackages } from "./apt.ts";
import { type EngineOffer, findDistroEngine } from "./distro-package.ts";
import { findDockerEngine } from "./docker-repository.ts";
import { systemOf } from "./systems.ts";
import { findUpgrade, upgradeEngine } from "./upgrade-engine.ts";

/**
 * Installs Docker Engine according to `engine.version` and `engine.install`, and holds its packages; leaves a suitable engine
 * alone. One that came with the image is upgraded if it has another version than pinned, or a known fault. A new engine is not
 * started here, so that its first start reads our configuration.
 *
 * @throws BeltError `engine.unfit` for an engine in use of another version than pinned, `engine.install` if apt fails,
 *   `host.busy` if apt stays locked.
 */
export const installEngine: Step = inspectingFirst({
  phase: "engine",
  title: "Docker Engine",
  look: async (context) => {
    const present = presentEngine(context);
    if (present !== undefined) return { detail: `Docker Engine ${present}`, changes: [], act: keepIfSound };
    const { engineVersion } = context.facts;
    const instead = engineVersion === undefined ? "" : ` ${context.engineSpec.version} instead of ${engineVersion}`;
    const change = `install Docker Engine${instead} and hold its packages`;
    return { detail: "Docker Engine", changes: [change], act: obtainEngine };
  },
});

async function obtainEngine(context: StepContext, signal: AbortSignal): Promise<StepResult> {
  if ((await presentAfterWaiting(context, signal)) !== undefined) return await keepIfSound(context, signal);
  if (context.facts.engineVersion !== undefined)
    return await upgradeEngine(await findUpgrade(context, context.engineSpec.version, signal)).run(context, signal);
  const { packages } = await chooseEngine(context, signal);
  await context.beforeChange();
  const installed = await installPackages(context, { packages }, signal);
  return { effect: "changed", detail: `Docker Engine ${installed}` };
}

/** The version of a suitable engine that is already installed; `undefined` if there is none, or one that may be replaced. */
function presentEngine(context: InspectContext): string | undefined {
  const { machine, facts, engineSpec } = context;
  requireFit(machine.name, facts, engineSpec);
  const { engineVersion } = facts;
  const desired = engineSpec.version;
  if (engineVersion === undefined || desired === undefined || matchesVersion(engineVersion, desired))
    return engineVersion;
  if (facts.engineUnused) return undefined;
  throw new BeltError(
    "engine.unfit",
    `${machine.name} has Docker Engine ${engineVersion}; the cluster file pins ${desired}`,
    {
      hint: `Upgrade it: belt upgrade engine ${machine.name}`,
    },
  );
}

/** The process that held apt may have installed an engine: check again. */
async function presentAfterWaiting(context: StepContext, signal: AbortSignal): Promise<string | undefined> {
  if (!(await waitReady(context, signal))) return undefined;
  context.facts = await readHostFacts(context.connection, context.clock, signal);
  return presentEngine(context);
}

/**
 * Upgrades a faulty engine that a new machine got from its image or from cloud-init, unless the cluster has a faulty one anyway. That
 * of an adopted host stays.
 */
async function keepIfSound(context: StepContext, signal: AbortSignal): Promise<StepResult> {
  const { engineSpec, engineChoice, machine, facts, isNew } = context;
  const present = facts.engineVersion ?? "";
  const kept = { effect: "unchanged", detail: `Docker Engine ${present}` } as const;
  const isOurs = isNew && !machine.given && facts.engineUnused && mayUseDocker(engineSpec);
  if (!isOurs || isSound(present) || !isSound(engineSpec.version ?? "")) return kept;
  const cluster = await engineChoice?.known();
  if (cluster && !isSound(cluster.version)) return kept;
  const desired = cluster && isAtLeast(cluster.version, present) ? cluster.version : engineSpec.version;
  const upgrade = await findUpgrade(context, desired, signal);
  if (!cluster) await engineChoice?.settle(upgrade.engine);
  return await upgradeEngine(upgrade).run(context, signal);
}

/** The cluster's engine, or the nearest sound one. If the cluster has none yet, the first machine that gets this far chooses. */
async function chooseEngine(context: StepContext, signal: AbortSignal): Promise<EngineOffer> {
  const { engineChoice, note } = context;
  const known = await engineChoice?.known();
  const own = await findEngine(context, known, signal);
  const cluster = known ?? (await engineChoice?.settle(engineIn(own.engine)));
  const isOther = !known && cluster && cluster.version !== own.engine.upstream;
  const offer = isOther ? await findEngine(context, cluster, signal) : own;
  const { upstream } = offer.engine;
  if (cluster && cluster.version !== upstream)
    note(`apt does not offer Docker Engine ${cluster.version}, the cluster's version: installing ${upstream} instead`);
  const [fault] = faultsOf(upstream);
  if (fault && !known && !isSound(upstream)) note(`Docker Engine ${upstream} has a known fault: ${fault.what}`);
  return offer;
}

/** `auto` uses the distribution's package if nothing is pinned and that suits, and Docker's repository otherwise. */
async function findEngine(
  context: StepContext,
  cluster: ClusterEngine | undefined,
  signal: AbortSignal,
): Promise<EngineOffer> {
  const { install, version: pin } = context.engineSpec;
  if (install === "distro" || (install === "auto" && pin === undefined)) {
    const system = systemOf(context.machine.name, context.facts);
    const offer = await findDistroEngine(context, system, cluster?.version, signal);
    if (install === "distro" || suitsFromDistro(offer.engine, cluster)) return offer;
  }
  return await findDockerEngine(context, cluster, signal);
}
