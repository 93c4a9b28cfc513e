import { cautious } from "./decide/leniency.ts";
import { managerRisks } from "./decide/manager-risks.ts";
import { secondOfName } from "./decide/second-of-name.ts";
import { fileOn } from "./file.ts";
import { type Lookout, lookoutOn } from "./lookout.ts";
import { machinesOn } from "./machines.ts";
import { nodesOn } from "./nodes.ts";
import { accessOn } from "./operations/access/access.ts";
import { backupsOn } from "./operations/backup/backups.ts";
import { keysAtRest } from "./operations/keys-at-rest.ts";
import { underLock } from "./operations/under-lock.ts";
import { stateOn } from "./state.ts";
import type { Cluster } from "./types.ts";
import { readingDeadlineMs } from "./world/ask-swarm.ts";
import { type ClusterContext, requireFresh } from "./world/context.ts";
import { observe } from "./world/observe.ts";

/** An open cluster on its context. Each operation is loaded at first use: commands that only read need none. */
export function clusterOn(context: ClusterContext): Cluster {
  const { spec, source, folder, id } = context;
  const lookout = lookoutOn(context);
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
      (await import("./operations/export-cluster.ts")).exportCluster(context, passphrase, withAuthority),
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

function looking(context: ClusterContext, { look }: Lookout): Looking {
  const { spec, fleet } = context;
  return {
    provider: async () => (await fleet.open(spec.provider)).provider,
    check: async (signal) => (await import("./machines/provider-check.ts")).problemsOf(context, spec.machines, signal),
    observe: ({ swarm }, signal) => look(swarm, signal),
    firewallFaults: async (observed, signal) =>
      (await import("./hosts/firewall-faults.ts")).firewallFaults(context, observed, signal),
    warnings: async (observed, { measures }, signal) => {
      const { diskRisks } = await import("./hosts/disk-risks.ts");
      const { engineRisks } = await import("./decide/known-bad.ts");
      return [
        ...managerRisks(observed),
        ...engineRisks(spec, observed, measures),
        ...(await diskRisks(context, observed, measures, signal)),
      ];
    },
    plan: async ({ file, checked = false, patient = false, inspect = false }, signal) => {
      const { planFor } = await import("./operations/plan-for.ts");
      if (!file) return await planFor(requireFresh(context), look(true, signal, patient), { checked, inspect }, signal);
      const edited = { ...context, spec: file.spec };
      return await planFor(edited, observe(edited, true, signal, readingDeadlineMs), { checked, inspect }, signal);
    },
    planRecovery: async (givenUp, signal) => {
      const { findRecovery } = await import("./operations/recovery/find-recovery.ts");
      return (await findRecovery(context, new Set(givenUp), signal)).recovery;
    },
    planScale: async (targets, signal) =>
      (await import("./operations/scale-plan.ts")).planScale(context, targets, signal),
  };
}

function changing(
  context: ClusterContext,
  { justListed }: Lookout,
): Pick<Cluster, "up" | "down" | "recover" | "scale"> {
  const all = context.spec.machines.map(({ name }) => name);
  return {
    up: async (options, outer) => {
      if (!options.allowSameName) await refuseSecond(context, outer);
      return await underLock(
        context,
        { command: "up", machines: all, file: options.file, signal: outer },
        async ({ context: inner, save, signal }) => {
          const { up } = await import("./operations/up.ts");
          const listed = options.followsPlan ? await justListed() : undefined;
          return await up(requireFresh(inner), { ...cautious, allowRemove: false, ...options, save, listed }, signal);
        },
      );
    },
    down: (options, outer) =>
      underLock(context, { command: "down", machines: [], signal: outer }, async ({ signal }) =>
        (await import("./operations/down.ts")).down(context, options, signal),
      ),
    recover: (options, outer) =>
      underLock(context, { command: "recover", machines: all, signal: outer }, async ({ context: inner, signal }) =>
        (await import("./operations/recovery/recover.ts")).recover(requireFresh(inner), options, signal),
      ),
    scale: (plan, { writesFile = true, replaceAll = false, ...options }, outer) => {
      const machines = [...plan.coming, ...plan.going.map(({ name }) => name)];
      const file = writesFile ? plan.file : undefined;
      return underLock(
        context,
        { command: "scale", machines, file, signal: outer },
        async ({ context: inner, save, signal }) => {
          const { scale } = await import("./operations/scale.ts");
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
  const { namesakes } = await import("./machines/namesakes.ts");
  const refusal = secondOfName(await namesakes(context, signal));
  if (refusal) throw refusal;
}
