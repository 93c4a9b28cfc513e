export { type Agreement, agreementTo } from "./cluster/decide/agreement.ts";
export type { Leniency } from "./cluster/decide/leniency.ts";
export type { Change, Finding, GuardReport, NodeChange, Plan } from "./cluster/decide/planned.ts";
export type { ClusterFile } from "./cluster/file.ts";
export type { Nodes } from "./cluster/nodes.ts";
export { checkHost, importCluster, type OpenOptions } from "./cluster/open.ts";
export type { Access } from "./cluster/operations/access/access.ts";
export type { EditedFile, FileChange, FileEdit } from "./cluster/operations/file-edit.ts";
export type { KeysAtRest } from "./cluster/operations/keys-at-rest.ts";
export type { LockState } from "./cluster/operations/lock-state.ts";
export type { Resizing } from "./cluster/operations/resize.ts";
export type { RolloutStatus } from "./cluster/operations/rollout.ts";
export type { ScalePlan, ScaleTarget } from "./cluster/operations/scale-plan.ts";
export type { UpOptions } from "./cluster/operations/up.ts";
export { readPlan, type WrittenPlan, writePlan } from "./cluster/plan-document.ts";
export type { BeltEvent, Effect, Emit, NodeState, Phase } from "./cluster/record/events.ts";
export type { JournalRecord } from "./cluster/record/journal-records.ts";
export type { LastFailure } from "./cluster/record/journal-state.ts";
export type { Trust, UntrustedProvider } from "./cluster/record/offered-provider.ts";
export type { Outcome } from "./cluster/record/result.ts";
export type { ClusterSpec, GroupRole, MachineSpec, Role, SpecProblem } from "./cluster/spec/types.ts";
export type { State } from "./cluster/state.ts";
export type { MachineView, Observed } from "./cluster/world/observed.ts";
export type { MachineFailure } from "./cluster/world/tally.ts";
export { type Cluster, type Machines, openCluster } from "./compat/cluster.ts";
export type { Engine } from "./compat/engine.ts";
export { contractVersion, defineProvider, type ProviderDefinition } from "./providers/define.ts";
export type { FirewallSpec, Publication } from "./providers/firewall-spec.ts";
export type { HostEntry } from "./providers/hosts.ts";
export type { ImageInfo } from "./providers/image-info.ts";
export type { OptionsIssue, OptionsParser, OptionsSchema } from "./providers/options-schema.ts";
export type { Pace } from "./providers/pace.ts";
export type {
  ConsoleLog,
  CreateOutcome,
  ImageStore,
  KeyPair,
  Machine,
  MachineRequest,
  MachineState,
  PlannedMachine,
  PowerControl,
  PriceList,
  Problem,
  Provider,
  ProviderCluster,
  ProviderContext,
  ProviderPlugin,
  ProviderSpec,
  RemoveOutcome,
  ResizeControl,
  SharedResources,
} from "./providers/provider.ts";
export type { Connection, ExecOptions, ExecResult } from "./ssh/connection.ts";
export type { SwarmNode, SwarmTask } from "./swarm/engine.ts";
export type { Clock } from "./util/clock.ts";
export { BeltError, type ErrorCode, isBeltError } from "./util/errors.ts";
export type { ProcessOptions, ProcessResult, RunProcess } from "./util/processes.ts";
export { compressNames, parseRange, parseRanges } from "./util/ranges.ts";
export { Secret } from "./util/secret.ts";
