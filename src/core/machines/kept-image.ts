import type { Machine, Problem } from "../../providers/provider.ts";
import type { ClusterContext } from "../context.ts";
import { type DesiredMachine, optionsOf } from "../desired.ts";
import { keptDefaults } from "../kept-defaults.ts";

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
): Promise<(wanted: DesiredMachine, machine: Machine) => Promise<void>> {
  const { journal } = context;
  const { image } = optionsOf(context, { provider, image: undefined });
  if (typeof image !== "string" || missing.every((machine) => machine.image !== undefined)) return async () => {};
  const kept = journal.state.images.get(provider);
  let isKnown = kept?.image === image && kept.id !== undefined;
  if (kept?.image !== image) await journal.record({ kind: "image", provider, image });
  return async (wanted, { imageId: id }) => {
    if (isKnown || id === undefined || wanted.image !== undefined) return;
    isKnown = true;
    await journal.record({ kind: "image", provider, image, id });
  };
}

/** Says that new machines get the cluster's earlier image, if this version's default is another, and how to move on. */
export function keptImageAdvice(
  context: Pick<ClusterContext, "spec" | "journal">,
  provider: string,
  wanted: readonly DesiredMachine[],
): readonly Problem[] {
  const [kept, usual] = [keptDefaults(context, provider)["image"], context.spec.defaultImages?.[provider]];
  if (kept === undefined || usual === undefined || kept === usual) return [];
  if (wanted.every(({ image }) => image !== undefined)) return [];
  return [
    {
      message: `new machines get ${kept}, which the cluster was made with; the default is ${usual} now`,
      hint: `to move on, set image: ${usual} for a group, or in the ${provider} block for all machines`,
    },
  ];
}
