import type { ClusterSpec } from "../../config/types.ts";
import type { ProviderPlugin } from "../../providers/provider.ts";
import type { JournalState } from "../../state/journal/state.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Requirement } from "../observe/observed.ts";

type Memory = Pick<JournalState, "made" | "met" | "open">;

/** How many machines the provider lists. Only one whose credentials need permissions (`policy`) has accounts and regions. */
interface Listing {
  readonly listed: number;
  readonly plugin: Pick<ProviderPlugin, "policy">;
}

/**
 * The problem of a cluster of which machines were running, while its provider lists none at all. That is also what belt sees with
 * the credentials of another account, or in another region, while the machines run on.
 */
export function whollyUnseen(
  { name, provider }: Pick<ClusterSpec, "name" | "provider">,
  { made, met, open }: Memory,
  { listed, plugin }: Listing,
): Requirement | undefined {
  // An interrupted command may have removed a machine without recording it.
  const removing = new Set(open.flatMap(({ operation, on }) => (operation === "remove" ? [on] : [])));
  const ran = made.filter((machine) => met.has(machine) && !removing.has(machine));
  if (listed > 0 || ran.length === 0) return undefined;
  const message = `${provider} lists no machine of cluster ${name}, which had ${compressNames(ran)}`;
  const forget = quoteCommand(["belt", "down", name, "--forget"]);
  const check = plugin.policy === undefined ? "" : "Check the account and region that belt uses. ";
  const hint = `${check}If the machines are gone: belt restore BACKUP, or forget the cluster: ${forget}`;
  return { provider, problem: { message, hint } };
}

/** @throws BeltError `guard.unseen` for a cluster that is {@link whollyUnseen}. */
export function refuseUnseen(spec: Pick<ClusterSpec, "name" | "provider">, memory: Memory, listing: Listing): void {
  const unseen = whollyUnseen(spec, memory, listing);
  if (unseen) throw new BeltError("guard.unseen", unseen.problem.message, { hint: unseen.problem.hint ?? "" });
}
