import type { Problem } from "../../providers/provider.ts";
import { BeltError } from "../../util/errors.ts";
import { machinesByName, type ProviderAsker } from "../world/context.ts";
import { lacksDefaults } from "../world/kept-defaults.ts";
import type { Requirement } from "../world/observed.ts";
import { providerSpec, type WantedMachine } from "../world/wanted.ts";
import { engineProblems } from "./engine-offer.ts";
import { keptImageAdvice } from "./kept-image.ts";

/**
 * The problems that prevent creating these machines, according to their providers; without machines, the cluster's own provider.
 */
export async function problemsOf(
  context: ProviderAsker,
  wanted: readonly WantedMachine[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  return (await requirementsOf(context, wanted, signal)).map(({ problem }) => problem);
}

/** {@link problemsOf}, each with its provider. */
export async function requirementsOf(
  context: ProviderAsker,
  wanted: readonly WantedMachine[],
  signal: AbortSignal,
): Promise<readonly Requirement[]> {
  if (lacksDefaults(context)) await machinesByName(context, signal);
  const byProvider = Map.groupBy(wanted, ({ provider }) => provider);
  if (byProvider.size === 0) byProvider.set(context.spec.provider, []);
  const problems = [...byProvider].map(async ([name, machines]) => {
    const { provider } = await context.fleet.open(name);
    const found = await provider.check(providerSpec(context, name, machines), signal);
    return found.map((problem) => ({ provider: name, problem }));
  });
  const engines = (await engineProblems(context, wanted, signal)).map((problem) => ({ provider: "docker", problem }));
  return [...(await Promise.all(problems)).flat(), ...engines];
}

/** What to know about machines that do not exist yet: their providers' advice, and an image that is no longer the default. */
export async function adviceOn(
  context: ProviderAsker,
  wanted: readonly WantedMachine[],
  signal: AbortSignal,
): Promise<readonly Requirement[]> {
  const advice = [...Map.groupBy(wanted, ({ provider }) => provider)].map(async ([name, machines]) => {
    const { provider } = await context.fleet.open(name);
    const found = (await provider.advise?.(providerSpec(context, name, machines), signal)) ?? [];
    const all = [...found, ...keptImageAdvice(context, name, machines)];
    return all.map((problem) => ({ provider: name, problem }));
  });
  return (await Promise.all(advice)).flat();
}

/**
 * Refuses machines that their provider would refuse, for example because of an unknown size, before they are added to the cluster
 * file. Problems that beltkit can fix are left to the caller, which asks the user.
 *
 * @throws BeltError `provider.requirements` with every problem.
 */
export async function refuseUnmakeable(
  context: ProviderAsker,
  wanted: readonly WantedMachine[],
  signal: AbortSignal,
): Promise<void> {
  const problems = (await problemsOf(context, wanted, signal)).filter(({ fix }) => fix === undefined);
  const [first] = problems;
  if (!first) return;
  const message = problems.map((problem) => problem.message).join("; ");
  throw new BeltError("provider.requirements", message, { hint: first.hint });
}
