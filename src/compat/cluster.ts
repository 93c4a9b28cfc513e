import type { DownOptions } from "../api/approvals.ts";
import type { Machines as CurrentMachines } from "../api/machines.ts";
import { type OpenOptions, openCluster as openCurrent } from "../api/open.ts";
import type { Cluster as CurrentCluster } from "../api/types.ts";
import type { Role } from "../config/types.ts";
import type { MachineView } from "../core/observe/observed.ts";
import type { GuardedChange } from "../core/plan/guards.ts";
import type { GuardReport, NodeChange } from "../core/plan/planned.ts";
import type { EditedFile, FileEdit } from "../core/run/file-edit.ts";
import type { LockState } from "../core/run/lock-state.ts";
import type { Overrides } from "../core/run/overrides.ts";
import type { Resizing } from "../ops/rollout/resize.ts";
import type { ImageStore } from "../providers/provider.ts";
import type { Connection } from "../ssh/connection.ts";
import type { JournalRecord } from "../state/journal/records.ts";
import type { Outcome } from "../state/result.ts";
import { withDataLossAlias } from "./data-loss.ts";
import { type Engine, withEngineAliases } from "./engine.ts";

/** Operations on individual machines. */
export interface Machines extends CurrentMachines {
  /** The Engine API of a machine, over its connection. */
  engine(name: string, signal: AbortSignal): Promise<Engine>;
}

/**
 * An open cluster with a folder under `.belt/`. Operations on the whole cluster are here, all others under their subject. The
 * deprecated flat methods call those, so the same guards apply.
 */
export interface Cluster extends CurrentCluster, MachineAliases, NodeAliases, StateAliases {
  readonly machines: Machines;
  /** Opens the cluster as its file describes it now. This one stays open. @throws BeltError `spec.invalid`, `usage.renamed` */
  reopen(): Promise<Cluster>;
  /** @deprecated Use `down({}, signal)`. */
  down(signal: AbortSignal): Promise<Outcome>;
  /**
   * @throws BeltError before anything is done: `guard.changed` if the machines differ from `shown`, `guard.unseen` if the provider
   *   lists none and `forget` is not set.
   */
  down(options: DownOptions, signal: AbortSignal): Promise<Outcome>;
}

interface MachineAliases {
  /** @deprecated Use `machines.create`. */
  create(
    names: readonly string[],
    options: { readonly size: string | undefined; readonly bare: boolean; readonly file?: EditedFile | undefined },
    signal: AbortSignal,
  ): Promise<Outcome>;
  /** @deprecated Use `machines.bootstrap(names, {}, signal)`. */
  bootstrap(names: readonly string[], signal: AbortSignal): Promise<Outcome>;
  /** @deprecated Use `machines.remove(names, { ...overrides, file }, signal)`. */
  remove(
    names: readonly string[],
    overrides: Partial<Overrides>,
    file: EditedFile | undefined,
    signal: AbortSignal,
  ): Promise<Outcome>;
  /** @deprecated Use `machines.resize(names, { size, ...overrides, file }, signal)`. */
  resize(resizing: Resizing, file: EditedFile | undefined, signal: AbortSignal): Promise<Outcome>;
  /** @deprecated Use `machines.power(names, { action }, signal)`, or `machines.restart(names, { atOnce: true }, signal)`. */
  power(
    action: "start" | "stop" | "restart",
    names: readonly string[],
    overrides: Partial<Pick<Overrides, "acceptNoSpare">>,
    signal: AbortSignal,
  ): Promise<Outcome>;
  /** @deprecated Use `machines.connect`. */
  connect(name: string, signal: AbortSignal): Promise<Connection>;
  /** @deprecated Use `machines.engine`. */
  engine(name: string, signal: AbortSignal): Promise<Engine>;
  /** @deprecated Use `machines.standing`. */
  standing(view: MachineView): ReturnType<Machines["standing"]>;
  /** @deprecated Use `images` of `provider()`. */
  images(): Promise<ImageStore | undefined>;
}

interface NodeAliases {
  /** @deprecated Use `nodes.init`. */
  swarmInit(name: string, signal: AbortSignal): Promise<Outcome>;
  /** @deprecated Use `nodes.join(names, { leader, role }, signal)`. */
  swarmJoin(leader: string, names: readonly string[], role: Role, signal: AbortSignal): Promise<Outcome>;
  /** @deprecated Use `nodes.change(names, { change, ...overrides }, signal)`. */
  changeNodes(
    change: NodeChange,
    names: readonly string[],
    overrides: Partial<Overrides>,
    signal: AbortSignal,
  ): Promise<Outcome>;
  /** @deprecated Use `nodes.judge(names, change, signal)`. */
  judge(kind: GuardedChange, names: readonly string[], signal: AbortSignal): Promise<GuardReport>;
  /** @deprecated Use `nodes.active`. */
  activeNode(signal: AbortSignal): Promise<string>;
  /** @deprecated Use `nodes.setActive`. */
  setActiveNode(name: string): Promise<void>;
}

interface StateAliases {
  /** @deprecated Use `state.journal`. */
  journal(): readonly JournalRecord[];
  /** @deprecated Use `state.refresh`. */
  refresh(signal: AbortSignal): Promise<Outcome>;
  /** @deprecated Use `state.lock`. */
  lockState(signal: AbortSignal): Promise<LockState>;
  /** @deprecated Use `state.breakLock`. */
  breakLock(signal: AbortSignal): Promise<void>;
  /** @deprecated Use `file.edit`. */
  editFile(edit: FileEdit): Promise<EditedFile>;
  /** @deprecated Use `file.write(file, signal)`. */
  writeFile(file: EditedFile): Promise<void>;
  /** @deprecated Use `folder` of `access.clientCertificates()`. */
  clientCertificates(): Promise<string>;
}

/**
 * Opens a cluster by its cluster file, by a built-in template, or by its name. Nothing is written or created until a method
 * that changes something is called. Dispose of the cluster to close its connections.
 *
 * @throws BeltError `spec.invalid` with every problem of the file, `usage.no-cluster`, `usage.invalid`, `state.*`.
 */
export async function openCluster(options: OpenOptions = {}): Promise<Cluster> {
  return withAliases(await openCurrent(options));
}

/** Adds the deprecated methods and argument forms to a cluster. */
export function withAliases(current: CurrentCluster): Cluster {
  const cluster = withDataLossAlias(current);
  const { nodes, state, file, access } = cluster;
  const machines: Machines = {
    ...cluster.machines,
    engine: async (name, signal) => withEngineAliases(await cluster.machines.engine(name, signal)),
  };
  return {
    ...cluster,
    create: (names, options, signal) => machines.create(names, options, signal),
    bootstrap: (names, signal) => machines.bootstrap(names, {}, signal),
    remove: (names, overrides, file, signal) => machines.remove(names, { ...overrides, file }, signal),
    resize: ({ names, ...options }, file, signal) => machines.resize(names, { ...options, file }, signal),
    power: (action, names, overrides, signal) =>
      action === "restart"
        ? machines.restart(names, { ...overrides, atOnce: true }, signal)
        : machines.power(names, { ...overrides, action }, signal),
    connect: (name, signal) => machines.connect(name, signal),
    engine: (name, signal) => machines.engine(name, signal),
    standing: (view) => machines.standing(view),
    images: async () => (await cluster.provider()).images,
    swarmInit: (name, signal) => nodes.init(name, signal),
    swarmJoin: (leader, names, role, signal) => nodes.join(names, { leader, role }, signal),
    changeNodes: (change, names, overrides, signal) => nodes.change(names, { ...overrides, change }, signal),
    judge: (kind, names, signal) => {
      if (kind === "resize") return nodes.judge(names, { kind }, signal);
      return nodes.judge(names, kind === "restart" ? "restart-at-once" : kind, signal); // as `power` restarts them
    },
    activeNode: (signal) => nodes.active(signal),
    setActiveNode: (name) => nodes.setActive(name),
    journal: () => state.journal(),
    refresh: (signal) => state.refresh(signal),
    lockState: (signal) => state.lock(signal),
    breakLock: (signal) => state.breakLock(signal),
    editFile: (edit) => file.edit(edit),
    writeFile: (edited) => file.write(edited, new AbortController().signal),
    clientCertificates: async () => (await access.clientCertificates()).folder,
    machines,
    reopen: async () => withAliases(await cluster.reopen()),
    down: (...args: [AbortSignal] | [DownOptions, AbortSignal]) =>
      args.length === 1 ? cluster.down({}, ...args) : cluster.down(...args),
  };
}
