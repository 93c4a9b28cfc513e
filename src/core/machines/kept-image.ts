import type { Machine, Problem } from "../../providers/provider.ts";
import { isBeltError } from "../../util/errors.ts";
import type { ClusterContext, ProviderScope } from "../context.ts";
import type { DesiredMachine } from "../desired.ts";
import { optionsOf, plannedMachine } from "../desired.ts";
import { keptDefaults } from "../kept-defaults.ts";
import type { PlannedImage } from "../plan/planned.ts";

/**
 * Records the image that a provider's machines get unless the file names another for them, before they are requested: later ones
 * get the same, whatever a newer version of beltkit has as its default.
 *
 * @returns a function that records the provider's own id of that image, once one of the machines shows it.
 */
export async function keepImage(
  context: Pick<ClusterContext, "spec" | "journal">,
  provider: string,
  missing: readonly DesiredMachine[],
): Promise<(desired: DesiredMachine, machine: Machine) => Promise<void>> {
  const { journal } = context;
  const { image } = optionsOf(context, { provider, size: undefined, image: undefined });
  if (typeof image !== "string" || missing.every((machine) => machine.image !== undefined)) return async () => {};
  const kept = journal.state.images.get(provider);
  let isKnown = kept?.image === image && kept.id !== undefined;
  if (kept?.image !== image) await journal.record({ kind: "image", provider, image });
  return async (desired, { imageId: id }) => {
    if (isKnown || id === undefined || desired.image !== undefined) return;
    isKnown = true;
    await journal.record({ kind: "image", provider, image, id });
  };
}

/** Says that new machines get the cluster's earlier image, if this version's default is another, and how to move on. */
export function keptImageAdvice(
  context: Pick<ClusterContext, "spec" | "journal">,
  provider: string,
  desired: readonly DesiredMachine[],
): readonly Problem[] {
  const [kept, usual] = [keptDefaults(context, provider)["image"], context.spec.defaultImages?.[provider]];
  if (kept === undefined || usual === undefined || kept === usual) return [];
  if (desired.every(({ image }) => image !== undefined)) return [];
  return [
    {
      message: `new machines get the image ${kept}, which the cluster was created with; the current default is ${usual}`,
      hint: `to switch, set image: ${usual} for a group, or in the ${provider} block for all machines`,
    },
  ];
}

/** The exact images that these machines would get now, each once. What a provider refuses is left to its check. */
export async function imagesFor(
  context: ProviderScope,
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<readonly PlannedImage[]> {
  const kinds = Map.groupBy(desired, ({ provider, size, image }) => JSON.stringify([provider, size, image]));
  const asked = [...kinds.values()].map(async ([machine]): Promise<readonly PlannedImage[]> => {
    if (!machine) return [];
    const { plugin, provider } = await context.fleet.open(machine.provider);
    const planned = plannedMachine(context, machine);
    try {
      const id = await provider.imageId?.(planned, signal);
      return id === undefined ? [] : [{ provider: provider.name, image: plugin.describe(planned.options).image, id }];
    } catch (error) {
      signal.throwIfAborted();
      if (!isBeltError(error)) throw error;
      return [];
    }
  });
  const images = (await Promise.all(asked)).flat();
  return [...new Map(images.map((image) => [JSON.stringify(image), image])).values()];
}
