export { type Agreement, agreementTo } from "./api/approvals.ts";
export type { Disks } from "./api/disks.ts";
export type { ClusterFile } from "./api/file.ts";
export type { Nodes } from "./api/nodes.ts";
export {
  checkHost,
  importCluster,
  type OpenOptions,
  openBackupStore,
  openWorkspace,
  type WorkspaceOptions,
} from "./api/open.ts";
export type { Overview } from "./api/overview.ts";
export { readPlan, type WrittenPlan, writePlan } from "./api/plan-document.ts";
export type { PushOutcome } from "./api/push.ts";
export type { Services } from "./api/services.ts";
export type { Stacks } from "./api/stacks.ts";
export type { State } from "./api/state.ts";
export type { Tasks } from "./api/tasks.ts";
export type { ResumeOptions } from "./api/types.ts";
export type { Volumes } from "./api/volumes.ts";
export type { Watch, WatchStatus } from "./api/watch.ts";
export type { WatchInstalling } from "./api/watch-install.ts";
export type { Workspace } from "./api/workspace.ts";
export { type Cluster, type Machines, openCluster } from "./compat/cluster.ts";
export type { Leniency, Resizing, UpOptions } from "./compat/data-loss.ts";
export type { Engine } from "./compat/engine.ts";
export type { ClusterSpec, GroupRole, MachineSpec, Role, SpecProblem } from "./config/types.ts";
export type { BalancerAddress, BalancerStatus, TargetStatus } from "./core/health/balancer.ts";
export type { MachineView, Observed } from "./core/observe/observed.ts";
export type {
  Blocker,
  Change,
  ChangeSelector,
  Finding,
  GuardReport,
  NodeChange,
  Plan,
} from "./core/plan/planned.ts";
export type { ListedDisk } from "./core/resources/disks/kept.ts";
export type { ProxyStatus } from "./core/resources/haproxy/survey.ts";
export type { EditedFile, FileChange, FileEdit } from "./core/run/file-edit.ts";
export type { LockState } from "./core/run/lock-state.ts";
export type { Overrides } from "./core/run/overrides.ts";
export type { MachineFailure } from "./core/run/results.ts";
export type { Access } from "./ops/access/access.ts";
export type { KeysAtRest } from "./ops/access/keys-at-rest.ts";
export type { ScalePlan, ScaleTarget } from "./ops/apply/scale-plan.ts";
export { type BackupKey, openBackup } from "./ops/backup/open-backup.ts";
export { backupsIn } from "./ops/backup/store.ts";
export type { Condition } from "./ops/doctor/condition.ts";
export type { NodePush, PushOptions } from "./ops/images/push.ts";
export type { SentImage } from "./ops/images/transfer.ts";
export type { Activity, BackupList, SwarmMap } from "./ops/overview/types.ts";
export type { NodePruning, PruneOutcome, PrunePlan } from "./ops/prune/prune.ts";
export type { RolloutStatus, StoredRollout } from "./ops/rollout/status.ts";
export type { Rotation } from "./ops/rotate/rotation.ts";
export type { KeyStatus, RotationOutcome, RotationPlan, RotationRequest, RotationStep } from "./ops/rotate/types.ts";
export type {
  FieldChange,
  ServiceChange,
  ServiceFailure,
  ServicesPlan,
  StackDiff,
  StackFiles,
  StackOptions,
  StackSummary,
} from "./ops/stacks/types.ts";
export type { TaskCopy, TaskCopyOptions } from "./ops/tasks/copy.ts";
export type { TaskExecOptions } from "./ops/tasks/exec.ts";
export type { ForwardEvent, ForwardedPort, TaskForward, TaskForwardOptions } from "./ops/tasks/forward/types.ts";
export type { Task } from "./ops/tasks/list.ts";
export type { LogLine } from "./ops/tasks/log-lines.ts";
export type { TaskLogOptions } from "./ops/tasks/logs.ts";
export type { TaskRunOptions } from "./ops/tasks/run.ts";
export type { TaskStats } from "./ops/tasks/stats.ts";
export type { TaskListing } from "./ops/tasks/watch.ts";
export type { BackupChoice } from "./ops/volumes/backup/catalog.ts";
export type { VolumeBackup } from "./ops/volumes/backup/restic.ts";
export type { RestoredVolume, VolumeRestore } from "./ops/volumes/backup/restore.ts";
export type { VolumeBackupOptions, VolumeBackupOutcome, VolumeBackupPlan } from "./ops/volumes/backup/take.ts";
export type { VolumeInfo, VolumeList } from "./ops/volumes/list.ts";
export type { MovedVolumes } from "./ops/volumes/move/carry.ts";
export type { VolumeMove, VolumeMoveOutcome, VolumeMovePlan } from "./ops/volumes/move/move.ts";
export type { ServicePin } from "./ops/volumes/pin.ts";
export type { NamedVolume } from "./ops/volumes/remove.ts";
export type { WatchInstallOptions, WatchInstallPlan, WatchUnitOptions } from "./ops/watch/install/install.ts";
export type { WatchReport } from "./ops/watch/reports.ts";
export type { WatchOptions } from "./ops/watch/watcher.ts";
export {
  contractVersion,
  type DnsDefinition,
  defineDns,
  defineProvider,
  type ProviderDefinition,
} from "./providers/define.ts";
export type { DnsContext, DnsPlugin, RecordChange, RecordSet, Zone } from "./providers/dns/dns.ts";
export type { FirewallSpec, Publication } from "./providers/firewall-spec.ts";
export type { HostEntry } from "./providers/hosts.ts";
export type { ImageInfo } from "./providers/image-info.ts";
export type { OptionsIssue, OptionsParser, OptionsSchema } from "./providers/options-schema.ts";
export type { Pace } from "./providers/pace.ts";
export type {
  ConsoleLog,
  CreateOutcome,
  Endpoint,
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
  PublishedPort,
  RemoveOutcome,
  ResizeControl,
  SharedResources,
} from "./providers/provider.ts";
export type {
  AtBalancer,
  Balancer,
  BalancerDriver,
  BalancerPort,
  BalancerSpec,
  Target,
} from "./providers/resources/balancer.ts";
export { balancerKind } from "./providers/resources/balancer-kind.ts";
export type { Disk, DiskDriver, DiskOwner, DiskWish } from "./providers/resources/disk.ts";
export { diskKind } from "./providers/resources/disk-kind.ts";
export type {
  ResourceChange,
  ResourceKind,
  ResourcePrice,
  ResourceProblem,
  ResourceReport,
  ResourceScope,
} from "./providers/resources/resource.ts";
export type { Connection, ExecOptions, ExecResult } from "./ssh/connection.ts";
export type { BeltEvent, Effect, Emit, NodeState, Phase } from "./state/events.ts";
export type { JournalRecord } from "./state/journal/records.ts";
export type { RolloutChange, RolloutValue } from "./state/journal/rollout-value.ts";
export type { LastFailure } from "./state/journal/state.ts";
export type { KeyKind } from "./state/keys/rotations.ts";
export type { Trust, UntrustedProvider } from "./state/offered-provider.ts";
export type { Outcome } from "./state/result.ts";
export type { SwarmNode, SwarmTask } from "./swarm/engine.ts";
export type { ImageChange, StackRevision } from "./swarm/stacks/types.ts";
export type { TaskPort } from "./swarm/tasks/evidence.ts";
export type { Clock } from "./util/async/clock.ts";
export { BeltError, type ErrorCode, type ErrorReason, isBeltError } from "./util/errors.ts";
export type { Rung, Severity } from "./util/finding.ts";
export type { ProcessOptions, ProcessResult, RunProcess } from "./util/process/processes.ts";
export { compressNames, parseRange, parseRanges } from "./util/ranges/ranges.ts";
export { Secret } from "./util/secret.ts";
