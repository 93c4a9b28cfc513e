import type { Belt } from "./belt.ts";
import { isNothing, type Leftovers, leftoversText, sweep } from "./leftovers.ts";
import { listDisks } from "./listings.ts";
import { type Outcome, perform } from "./outcomes.ts";
import { addNotes, cleaningCommand, openSite, readNotes, removeSite, type Site } from "./site.ts";
import { say } from "./terminal.ts";

/** How a cleanup went. */
export interface Cleanup {
  readonly outcomes: readonly Outcome[];
  /** Whether the provider has confirmed that nothing remains. */
  readonly isComplete: boolean;
}

/** Removes the cluster and its disks, and searches for leftovers. The folder goes only if none remain. Ctrl-C does not stop it. */
export async function cleanUp(site: Site, belt: Belt): Promise<Cleanup> {
  const searches: (readonly Leftovers[])[] = [];
  const search = async (signal: AbortSignal): Promise<string> => {
    const all = await sweepSite(site, signal);
    searches.push(all);
    if (isNothing(all)) return `nothing of these kinds: ${all.map(({ kind }) => kind).join(", ")}`;
    throw new Error(leftoversText(all));
  };
  const down = await perform({ title: "down", limitMinutes: 30, run: (signal) => takeDown(site, belt, signal) });
  const outcomes = [
    down,
    await perform({ title: "delete the disks", limitMinutes: 10, run: (signal) => deleteDisks(belt, signal) }),
    await perform({ title: "search for leftovers", limitMinutes: 30, run: search }),
  ];
  const hasFound = searches.flat().some(({ found }) => found.length > 0);
  if (hasFound) outcomes.push(await perform({ title: "search again", limitMinutes: 30, run: search }));
  // The credentials of another account find nothing either, but make down fail.
  const isComplete = outcomes.at(-1)?.kind === "passed" && (down.kind === "passed" || hasFound);
  if (isComplete) await removeSite(site);
  else {
    say(`\nThe cleanup is NOT complete: parts of ${site.name} may still exist, and be billed.`);
    say(`Its folder is kept. To finish, with the same credentials:\n  ${cleaningCommand(site)}`);
  }
  return { outcomes, isComplete };
}

async function takeDown(site: Site, belt: Belt, signal: AbortSignal): Promise<string> {
  await using cluster = await openSite(site);
  if (!cluster.state.journal().some(({ kind }) => kind === "cluster")) return "belt has no cluster to remove";
  await addNotes(site, { clusterId: cluster.id });
  const forget = (await readNotes(site)).hasSweptMachines ? ["--forget"] : [];
  // A belt outlives a test that was killed, and may still be creating machines.
  await belt(["down", site.name, "--yes", "--wait-for-lock", "20m", ...forget], signal);
  return "belt removed the cluster";
}

async function deleteDisks(belt: Belt, signal: AbortSignal): Promise<string> {
  const disks = await listDisks(belt, signal);
  if (disks.length === 0) return "there are none";
  await belt(["disk", "rm", ...disks.map(({ id }) => id), "--yes"], signal);
  return `deleted those of ${disks.map(({ machine }) => machine).join(" and ")}`;
}

/** With a provider that is opened anew, and so remembers no earlier answer. */
async function sweepSite(site: Site, signal: AbortSignal): Promise<readonly Leftovers[]> {
  await using cluster = await openSite(site);
  const { clusterId: id = cluster.id } = await readNotes(site);
  const all = await sweep(await cluster.provider(), { id, name: site.name }, signal);
  if (all.some(({ kind, found }) => kind === "machine" && found.length > 0))
    await addNotes(site, { hasSweptMachines: true });
  return all;
}
