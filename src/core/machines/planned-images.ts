import { isBeltError } from "../../util/errors.ts";
import type { ProviderScope } from "../context.ts";
import { type DesiredMachine, plannedMachine } from "../desired.ts";
import type { PlannedImage } from "../plan/planned.ts";

/** The exact images that these machines would get now, each once. What a provider refuses is left to its check. */
export async function imagesFor(
  context: ProviderScope,
  wanted: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<readonly PlannedImage[]> {
  const kinds = Map.groupBy(wanted, ({ provider, size, image }) => JSON.stringify([provider, size, image]));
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
