import { answerDeadlineMs, type ClusterContext, reach, requireFresh } from "../core/context.ts";
import { stateOf } from "../core/observe/node-state.ts";
import type { MachineView } from "../core/observe/observed.ts";
import { type EditedFile, withEdited } from "../core/run/file-edit.ts";
import { cautious, type DataLossConsent, type Overrides } from "../core/run/overrides.ts";
import { underLock } from "../core/run/under-lock.ts";
import type { Shown } from "../ops/apply/scale-plan.ts";
import type { PowerChange } from "../ops/membership/power.ts";
import type { Resizing } from "../ops/rollout/resize.ts";
import type { Restarting } from "../ops/rollout/restart.ts";
import type { UpgradeOptions, UpgradePlan, UpgradeTarget } from "../ops/rollout/upgrade.ts";
import type { Connection } from "../ssh/connection.ts";
import type { NodeState } from "../state/events.ts";
import type { LastFailure } from "../state/journal/state.ts";
import type { Outcome } from "../state/result.ts";
import type { Engine } from "../swarm/engine.ts";
import { inspecting } from "../util/read-only.ts";
import { approvalOf } from "./approvals.ts";
import type { ObservationCache } from "./cache.ts";

/** The edit to the cluster file that is written first, if any. */
interface WithFile {
  readonly file?: EditedFile | undefined;
}

/** A change of machines, with the options of the method that makes it. */
export type MachineChange = Partial<Overrides> &
  (
    | { readonly kind: "remove" | "start" | "stop" }
    | ({ readonly kind: "restart" } & Pick<Restarting, "atOnce" | "engineOnly">)
    | ({ readonly kind: "resize"; readonly size: string } & WithFile)
  );

/** Operations on individual machines. */
export interface Machines {
  /**
   * Creates machines that are in no group of the file; with engine and certificates unless `bare`. With `noWait`, it ends when they
   * have addresses, without connecting to them; they then stay bare until `bootstrap`.
   *
   * @throws BeltError `usage.invalid` if one exists with another size.
   */
  create(
    names: readonly string[],
    options: { readonly size: string | undefined; readonly bare: boolean; readonly noWait?: boolean } & WithFile,
    signal: AbortSignal,
  ): Promise<Outcome>;
  /**
   * Installs or repairs the engine and certificates.
   *
   * @throws BeltError `guard.quorum`, `guard.no-spare` for an engine that may not restart.
   */
  bootstrap(
    names: readonly string[],
    options: Partial<Pick<Overrides, "acceptPause">>,
    signal: AbortSignal,
  ): Promise<Outcome>;
  /**
   * @throws BeltError `guard.quorum`, `guard.no-spare`, `guard.data` before anything is done; `guard.changed` if the machines
   *   differ from `shown`.
   */
  remove(
    names: readonly string[],
    options: Partial<Overrides> & { readonly shown?: Shown | undefined } & WithFile,
    signal: AbortSignal,
  ): Promise<Outcome>;
  resize(names: readonly string[], options: Omit<Resizing, "names"> & WithFile, signal: AbortSignal): Promise<Outcome>;
  /**
   * Upgrades Docker Engine or the hosts' packages, or undoes the last upgrade of engines, one machine at a time: its tasks start elsewhere first, and the next machine
   * follows once all services have run again for a while.
   *
   * @throws BeltError `guard.*`, and `engine.install` if a machine has no such version, before anything is done.
   */
  upgrade(
    names: readonly string[],
    options: Omit<UpgradeOptions, "names" | keyof Overrides> & Partial<Overrides>,
    signal: AbortSignal,
  ): Promise<Outcome>;
  /** The machines that would be upgraded, in their order. Only refreshes apt's lists there. */
  planUpgrade(
    names: readonly string[],
    options: Omit<UpgradeTarget, "names">,
    signal: AbortSignal,
  ): Promise<UpgradePlan>;
  power(
    names: readonly string[],
    options: Pick<PowerChange, "action"> & Partial<Pick<Overrides, "acceptNoSpare" | keyof DataLossConsent>>,
    signal: AbortSignal,
  ): Promise<Outcome>;
  /** One at a time: tasks start elsewhere first where they can. @throws BeltError `guard.*` before anything is done. */
  restart(names: readonly string[], options: Partial<Restarting>, signal: AbortSignal): Promise<Outcome>;
  /** Throws what `remove`, `power`, `restart` or `resize` would refuse before its first change. Changes nothing, and takes no lock. */
  check(names: readonly string[], change: MachineChange, signal: AbortSignal): Promise<void>;
  /** A connection to a running machine; one per machine, shared and kept until the cluster is disposed. */
  connect(name: string, signal: AbortSignal): Promise<Connection>;
  /** The Engine API of a machine, over that connection. */
  engine(name: string, signal: AbortSignal): Promise<Engine>;
  /** The limitations of a machine's host, in a few words each; `undefined` if it cannot be asked. Changes nothing there. */
  limits(view: MachineView, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** The state of a machine, and its last failure. */
  standing(view: MachineView): { readonly state: NodeState; readonly lastFailure: LastFailure | undefined };
}

/** The machines of an open cluster. Each operation is loaded at first use. */
export function machinesOn(context: ClusterContext, { find }: ObservationCache): Machines {
  const adHoc = () => import("../ops/apply/ad-hoc.ts");
  const upgrades = () => import("../ops/rollout/upgrade.ts");
  return {
    create: (machines, { file, ...options }, outer) =>
      underLock(
        context,
        { command: "create", enforces: ["firewall"], machines, file, signal: outer },
        async ({ context: inner, save, signal }) =>
          (await adHoc()).createNamed(
            requireFresh(inner),
            machines,
            { ...options, save, writesFile: file !== undefined },
            signal,
          ),
      ),
    bootstrap: (names, { acceptPause = false }, outer) =>
      underLock(
        context,
        {
          command: "bootstrap",
          enforces: ["engine", "host", "groups.*.host", "firewall"],
          machines: names,
          signal: outer,
        },
        async ({ signal }) => (await adHoc()).bootstrapNamed(requireFresh(context), { names, acceptPause }, signal),
      ),
    remove: (names, { file, ...options }, outer) =>
      underLock(
        context,
        { command: "rm", enforces: ["firewall"], machines: names, file, signal: outer, takesAway: true },
        async ({ context: inner, save, signal }) => {
          const { removeNamed } = await import("../ops/membership/remove.ts");
          return await removeNamed(inner, { names, file, save }, approvalOf(options), signal);
        },
      ),
    resize: (names, { file, ...options }, outer) =>
      underLock(
        context,
        { command: "resize", machines: names, file, signal: outer, takesAway: true },
        async ({ context: inner, save, takeBack, signal }) =>
          (await import("../ops/rollout/resize.ts")).resize(inner, { ...options, names, file, save, takeBack }, signal),
      ),
    upgrade: (names, options, outer) =>
      underLock(
        context,
        {
          command: options.what === "undo" ? "rollout undo" : `upgrade ${options.what}`,
          enforces: options.what === "engine" ? ["engine"] : [],
          machines: names,
          signal: outer,
          isUnjudged: options.what === "undo",
        },
        async ({ signal }) =>
          (await upgrades()).upgradeMachines(requireFresh(context), { ...cautious, ...options, names }, signal),
      ),
    planUpgrade: (names, options, signal) =>
      inspecting(async () => (await upgrades()).planUpgrade(requireFresh(context), { ...options, names }, signal)),
    power: (names, { action, ...options }, outer) =>
      underLock(
        context,
        { command: action, machines: names, signal: outer, takesAway: action === "stop", isUnjudged: true },
        async ({ signal }) => {
          const { changePower } = await import("../ops/membership/power.ts");
          return await changePower(context, { action, names, ...cautious, ...options }, signal);
        },
      ),
    restart: (names, options, outer) =>
      underLock(
        context,
        { command: "restart", machines: names, signal: outer, takesAway: true },
        async ({ signal }) => {
          const { restartMachines } = await import("../ops/rollout/restart.ts");
          return await restartMachines(context, { ...cautious, ...options, names }, signal);
        },
      ),
    check: (names, change, signal) => checkChange(context, names, change, signal),
    connect: async (name, signal) => await context.sessions.connect(await find(name, signal), answerDeadlineMs, signal),
    engine: async (name, signal) => (await reach(context, await find(name, signal), signal)).engine,
    limits: async ({ machine }, outer) => {
      if (machine?.state.kind !== "running") return undefined;
      const { limitsOf } = await import("../core/hosts/host-limits.ts");
      const connect = (signal: AbortSignal) => context.sessions.connect(machine, answerDeadlineMs, signal);
      return await limitsOf(connect, context.deps.clock, outer);
    },
    standing: (view) => {
      const { state } = context.journal;
      return { state: stateOf(view, state), lastFailure: state.failures.get(view.name) };
    },
  };
}

async function checkChange(
  context: ClusterContext,
  names: readonly string[],
  change: MachineChange,
  signal: AbortSignal,
): Promise<void> {
  const request = { ...cautious, ...change, names };
  if (change.kind === "remove")
    await (await import("../ops/membership/remove.ts")).checkRemoval(context, names, approvalOf(change), signal);
  else if (change.kind === "restart")
    await (await import("../ops/rollout/restart.ts")).checkRestart(context, request, signal);
  else if (change.kind === "resize") {
    const edited = change.file ? withEdited(context, change.file) : context;
    await (await import("../ops/rollout/resize.ts")).checkResize(edited, { ...request, size: change.size }, signal);
  } else
    await (await import("../ops/membership/power.ts")).checkPower(context, { ...request, action: change.kind }, signal);
}
