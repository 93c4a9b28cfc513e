import type { LiveCluster } from "../../core/context.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import { guardVolumes, type Leaving } from "../drain/data-guard.ts";

/** The data guard for machines that are removed; with `copyVolumes`, whether their volumes can move. @throws BeltError `guard.data` */
export async function guardRemoval(
  context: LiveCluster,
  leaving: Leaving & { readonly othersCome?: boolean },
  overrides: Overrides,
  signal: AbortSignal,
): Promise<void> {
  if (!overrides.copyVolumes) return await guardVolumes(context, { ...leaving, removed: true }, overrides, signal);
  const { checkClearing } = await import("./move/clear.ts");
  await checkClearing(context, { ...leaving, removed: true, allowDataLoss: overrides.allowDataLoss }, signal);
}
