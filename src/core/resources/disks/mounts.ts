import type { Machine } from "../../../providers/provider.ts";
import { diskName } from "../../../providers/resources/disk-plan.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { belt } from "../../../util/finding.ts";
import type { ClusterContext, LiveCluster } from "../../context.ts";
import { field, mustRunScript } from "../../hosts/steps/script.ts";
import type { DiskMount, SharedChange } from "../../observe/observed.ts";
import { readingDeadlineMs } from "../../observe/query-swarm.ts";
import { upCommand } from "../../run/outcome.ts";
import type { ResourceDrift } from "../inspect.ts";
import { surveyScript } from "./scripts.ts";

/** Asks the running ones of these machines about their data disks. Changes nothing. */
export async function surveyMounts(
  { spec, journal, sessions }: LiveCluster,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly DiskMount[]> {
  const wishes = new Map(spec.machines.map(({ name, disks }) => [name, disks]));
  const asked = machines
    .filter(({ name, state }) => state.kind === "running" && journal.state.met.has(name))
    .flatMap((machine) => (wishes.get(machine.name) ?? []).map((wish) => ({ machine, wish })));
  const answers = await mapBounded(asked, 8, async ({ machine, wish }) =>
    mustRunScript(await sessions.connect(machine, readingDeadlineMs, signal), surveyScript(wish), signal),
  );
  signal.throwIfAborted();
  return asked.map(({ machine: { name: machine }, wish }, index) => {
    const answer = answers[index];
    if (answer?.status !== "fulfilled") return { machine, wish, state: "unknown" };
    const state = (["small", "unmounted"] as const).find((one) => answer.value.has(one)) ?? "ready";
    return { machine, wish, state, obstacle: field(answer.value, "obstacle") };
  });
}

/** Adds what is left to do on the machines for disks that their provider reports as finished. Pure. */
export function withMounts(drift: ResourceDrift, mounts: readonly DiskMount[]): ResourceDrift {
  const shared: SharedChange[] = [...drift.shared];
  const resourceWarnings = [...drift.resourceWarnings];
  // It follows from an earlier change, so a saved plan need not have it.
  const resource = { kind: "disk", stage: "with", verb: "update", follows: true } as const;
  for (const { machine, wish, state } of mounts) {
    const disk = `disk ${diskName({ machine, name: wish.name })}`;
    if (state === "ready" || drift.shared.some(({ what }) => what.includes(`${disk} `))) continue;
    const what =
      state === "small"
        ? `grow the file system of the ${disk} to ${wish.sizeGiB} GiB`
        : `mount the ${disk} on ${wish.mount}`;
    if (state === "unknown") resourceWarnings.push(`the file system of the ${disk} could not be checked`);
    else shared.push({ provider: "disks", what, risk: "none", resource });
  }
  return { ...drift, shared, resourceWarnings };
}

/** The failure of a run that has left a file system too small. */
export function notGrown(
  context: Pick<ClusterContext, "deps" | "source">,
  { machine, wish: { mount, sizeGiB } }: DiskMount,
): BeltError {
  const unmount = belt("ssh", machine, "sudo", "systemctl", "stop", "docker.socket", mount);
  return new BeltError("host.unfit", `the file system on ${mount} of ${machine} has not grown to ${sizeGiB} GiB`, {
    hint: `Grow it unmounted, which stops the engine and its tasks. A service that is not tied to ${machine} could start elsewhere without its data, so scale it to 0 first. Then: ${unmount} && ${upCommand(context)}`,
  });
}
