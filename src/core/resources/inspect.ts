import type { ResourceReport } from "../../providers/resources/resource.ts";
import { placeName } from "../../state/journal/resource-place.ts";
import { messageOf } from "../../util/errors.ts";
import type { Observed, SharedChange } from "../observe/observed.ts";
import type { Holding } from "./holdings.ts";
import { noStanding, type Standing } from "./scope.ts";

/** How resources differ from the cluster file. */
export type ResourceDrift = Required<Pick<Observed, "resourceProblems" | "shared" | "unseenResources">> & {
  readonly resourceWarnings: readonly string[];
};

/**
 * Compares resources with the file, all at once. Only those that the file no longer asks for may fail: their credentials may be gone
 * with their key, and must not stop everything else.
 */
export async function inspectResources(
  holdings: readonly Holding[],
  standing: Standing,
  signal: AbortSignal,
): Promise<ResourceDrift> {
  const unseenResources: string[] = [];
  const inspect = async (holding: Holding) => {
    const { resources, scope, stage, place, isFormer } = holding;
    const inspecting = resources.inspect(scope(stage === "before" ? noStanding : standing), signal);
    const {
      changes,
      problems = [],
      warnings = [],
    } = await inspecting.catch((error: unknown): ResourceReport => {
      if (signal.aborted || !isFormer || !place) throw error;
      unseenResources.push(
        `cannot remove ${placeName(place)}, which the cluster file no longer has: ${messageOf(error)}`,
      );
      return { changes: [] };
    });
    return { problems, warnings, changes: changes.map((change) => asValue(holding, change)) };
  };
  const reports = await Promise.all(holdings.map(inspect));
  return {
    shared: reports.flatMap(({ changes }) => changes),
    resourceProblems: reports.flatMap(({ problems }) => problems),
    resourceWarnings: reports.flatMap(({ warnings }) => warnings),
    unseenResources,
  };
}

function asValue(
  { owner, kind, stage }: Holding,
  { what, verb, risk, follows, deletes }: ResourceReport["changes"][number],
): SharedChange {
  const resource = { kind, stage, verb, ...(follows && { follows }), ...(deletes && { id: deletes.id }) };
  return { provider: owner, what, risk, resource };
}
