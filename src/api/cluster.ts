import { type ClusterContext, requireFresh } from "../core/context.ts";
import { observe } from "../core/observe/observe.ts";
import { readingDeadlineMs } from "../core/observe/query-swarm.ts";
import { managerRisks } from "../core/plan/manager-risks.ts";
import { cautious } from "../core/run/overrides.ts";
import { underLock } from "../core/run/under-lock.ts";
import { accessOn } from "../ops/access/access.ts";
import { keysAtRest } from "../ops/access/keys-at-rest.ts";
import { secondOfName } from "../ops/apply/second-of-name.ts";
import { backupsOn } from "../ops/backup/backups.ts";
import { cacheOn, type ObservationCache } from "./cache.ts";
import { fileOn } from "./file.ts";
import { machinesOn } from "./machines.ts";
import { nodesOn } from "./nodes.ts";
import { stateOn } from "./state.ts";
import type { Cluster } from "./types.ts";

/** An open cluster on its context. Each operation is loaded at first use: commands that only read need none. */
export function clusterOn(context: ClusterContext): Cluster {
  const { spec, source, folder, id } = context;
  const lookout = cacheOn(context);
  return {
    ...{ name: spec.name, id, folder: folder.path, spec, source },
    machines: machinesOn(context, lookout),
    nodes: nodesOn(context, lookout),
    file: fileOn(context),
    state: stateOn(context),
    access: accessOn(context),
    backups: backupsOn(context),
    keys: keysAtRest(context),
    ...looking(context, lookout),
    ...changing(context, lookout),
    export: async (passphrase, { withAuthority = false } = {}) =>
      (await import("../ops/access/export-cluster.ts")).exportCluster(context, passphrase, withAuthority),
    [Symbol.asyncDispose]: async () => {
      await context.sessions[Symbol.asyncDispose]();
      await context.fleet[Symbol.asyncDispose]();
    },
  };
}

type Looking = Pick<
  Cluster,
  "provider" | "check" | "observe" | "firewallFaults" | "warnings" | "plan" | "planRecovery" | "planScale"
>;

function looking(context: ClusterContext, { look }: ObservationCache): Looking {
  const { spec, fleet } = context;
  return {
    provider: async () => (await fleet.open(spec.provider)).provider,
    check: async (signal) =>
      (await import("../core/machines/provider-check.ts")).problemsOf(context, spec.machines, signal),
    observe: ({ swarm, timeoutMs }, signal) => look(swarm, signal, false, timeoutMs),
    firewallFaults: async (observed, signal) =>
      (await import("../core/hosts/firewall/faults.ts")).firewallFaults(context, observed, signal),
    warnings: async (observed, { measures }, signal) => {
      const { diskRisks } = await import("../core/hosts/disk-risks.ts");
      const { engineRisks } = await import("../core/plan/known-bad.ts");
      return [
        ...managerRisks(observed),
        ...engineRisks(spec, observed, measures),
        ...(await diskRisks(context, observed, measures, signal)),
      ];
    },
    plan: async ({ file, checked = false, patient = false, inspect = false }, signal) => {
      const { planFor } = await import("../ops/apply/plan-for.ts");
      if (!file) return await planFor(requireFresh(context), look(true, signal, patient), { checked, inspect }, signal);
      const edited = { ...context, spec: file.spec };
      return await planFor(edited, observe(edited, true, signal, readingDeadlineMs), { checked, inspect }, signal);
    },
    planRecovery: async (givenUp, signal) => {
      const { findRecovery } = await import("../ops/recovery/find-recovery.ts");
      return (await findRecovery(context, new Set(givenUp), signal)).recovery;
    },
    planScale: async (targets, signal) =>
      (await import("../ops/apply/scale-plan.ts")).planScale(context, targets, signal),
  };
}

function changing(
  context: ClusterContext,
  { justListed }: ObservationCache,
): Pick<Cluster, "up" | "down" | "recover" | "scale"> {
  const all = context.spec.machines.map(({ name }) => name);
  return {
    up: async (options, outer) => {
      if (!options.allowSameName) await refuseSecond(context, outer);
      return await underLock(
        context,
        { command: "up", machines: all, file: options.file, signal: outer, appliesFile: true },
        async ({ context: inner, save, signal }) => {
          const { up } = await import("../ops/apply/up.ts");
          const listed = options.followsPlan ? await justListed() : undefined;
          return await up(requireFresh(inner), { ...cautious, allowRemove: false, ...options, save, listed }, signal);
        },
      );
    },
    down: (options, outer) =>
      underLock(context, { command: "down", machines: [], signal: outer, endsCluster: true }, async ({ signal }) =>
        (await import("../ops/apply/down.ts")).down(context, options, signal),
      ),
    recover: (options, outer) =>
      underLock(context, { command: "recover", machines: all, signal: outer }, async ({ context: inner, signal }) =>
        (await import("../ops/recovery/recover.ts")).recover(requireFresh(inner), options, signal),
      ),
    scale: (plan, { writesFile = true, replaceAll = false, ...options }, outer) => {
      const machines = [...plan.coming, ...plan.going.map(({ name }) => name)];
      const file = writesFile ? plan.file : undefined;
      return underLock(
        context,
        { command: "scale", machines, file, signal: outer, takesAway: true },
        async ({ context: inner, save, signal }) => {
          const { scale } = await import("../ops/apply/scale.ts");
          const scaled = { ...requireFresh(inner), spec: plan.file.spec };
          return await scale(scaled, { ...plan, save, writesFile, replaceAll }, { ...cautious, ...options }, signal);
        },
      );
    },
  };
}

/**
 * Called before the journal begins, without which `refresh` can find the other cluster.
 *
 * @throws BeltError `guard.namesake` if this cluster is new, and its provider has another one of the same name.
 */
async function refuseSecond(context: ClusterContext, signal: AbortSignal): Promise<void> {
  const { namesakes } = await import("../core/machines/name-conflicts.ts");
  const refusal = secondOfName(await namesakes(context, signal));
  if (refusal) throw refusal;
}
