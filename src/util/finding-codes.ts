import type { ErrorCode } from "./errors.ts";

/** Never rename one: scripts branch on them. A test compares them with docs/reference/findings.md, which explains them. */
export type FindingCode =
  | ErrorCode
  | "ok"
  | `${string}.unknown`
  | `address.${"unreachable" | "blocked"}`
  | `backup.${"missing" | "overdue" | "old-keys" | "volumes-missing" | "volumes-overdue" | "volumes-unset"}`
  | `backup.${"unchecked" | "verify-failed" | "verify-overdue"}`
  | `backup.${"volumes-uncovered" | "volumes-pending" | "volumes-shrunk" | "volumes-damaged"}`
  | `balancer.${"missing" | "no-targets" | "left-out" | "empty-groups" | "check-fails" | "port-unpublished"}`
  | `balancer.${"port-partly-published" | "proxy-stopped" | "port-taken" | "machine-off" | "rejects-clients"}`
  | `certificates.${"expired" | "expiring" | "external-ca" | "ca-lost" | "ca-outdated" | "rotation-interrupted"}`
  | `certificates.${"rotation-pending" | "old-ca-trusted" | "old-keys-restored" | "unlock-key-missing"}`
  | "clocks.skewed"
  | `cluster.${"namesake" | "at-risk"}`
  | "container.not-starting"
  | `data.${"destroyed" | "left" | "may-move" | "moved-away" | "stranded" | "unmounted" | "covered" | "service-removed"}`
  | `data.${"of-other-stack" | "volume-moved" | "unfit-target" | "job-running" | "start-first" | "shared-by-replicas"}`
  | `data.${"shared-by-services" | "migration-waits"}`
  | `disks.${"full" | "nearly-full" | "unavailable"}`
  | `dns.${"missing" | "dead-address" | "other-zone"}`
  | `drifted.${"machine" | "engine" | "role" | "data-path-port" | "address-pools"}`
  | `engine.${"stopped" | "hung" | "damaged" | "api-error" | "no-containerd"}`
  | `engines.${"known-fault" | "outdated-runtime" | "disabled" | "mtu-too-large" | "no-default-mtu"}`
  | `engines.${"unrotated-logs" | "upgrade-cuts-overlays"}`
  | `host.${"boot-settings" | "bridge-overlap" | "drops-input" | "live-restore" | "same-machine-id" | "unread-swarm"}`
  | "host.port-taken"
  | "host.reboot-due"
  | "host-key.refused"
  | `local.${"state-folder" | "no-selection" | "no-docker-client" | "docker" | "not-linux" | "not-root" | "packages"}`
  | `local.${"kernel-module" | "low-disk" | "low-memory"}`
  | `login.${"refused" | "failed"}`
  | `machine.${"orphan" | "unnamed" | "copy" | "exposed"}`
  | `managers.${"degraded" | "quorum-lost" | "silent" | "locked" | "even" | "too-small" | "state-damaged"}`
  | `managers.${"state-differs" | "state-unknown" | "old-swarm"}`
  | `membership.${"not-joined" | "inactive" | "no-gossip" | "port-taken" | "failed"}`
  | `network.${"detached" | "names" | "no-traffic" | "mtu" | "outbound"}`
  | `node.${"ghost" | "stranger" | "held"}`
  | "nodes.watcher-exposed"
  | `paths.${"lossy" | "closed" | "mtu"}`
  | `placement.${"no-room" | "platform"}`
  | `placement.${"no-node" | "node-expected" | "drained-nodes" | "no-image" | "path-missing" | "port-taken"}`
  | `placement.${"port-held" | "not-applied"}`
  | `port.${"unreachable" | "blocked" | "refused"}`
  | `provider.${"advice" | "not-running" | "no-machine"}`
  | `quorum.${"failed" | "rotation-stuck"}`
  | `requirement.${"provider" | "unseen-machines" | "swarm" | "masked-unit"}`
  | `resources.${"billed" | "caveat"}`
  | `services.${"short" | "not-scheduled" | "stalled" | "overrun" | "unclear" | "crash-loop" | "left-data"}`
  | `services.${"split-data" | "unpinned"}`
  | `data.${"unpinned" | "several-copies"}`
  | `access.${"ended" | "keys" | "unconfirmed" | "unread"}`
  | `ssh.${"key-added" | "key-removed"}`
  | `stack.${"network-differs" | "volume-differs" | "network-name-taken" | "network-driver" | "subnet-overlap"}`
  | `stack.${"network-full" | "network-unused" | "content-differs" | "content-unknown" | "content-not-shared"}`
  | `stack.${"volume-missing" | "port-closed" | "update-paused" | "update-gap" | "backup-label" | "proxy-labels"}`
  | "sudo.refused"
  | `host.${"no-esp" | "no-mesh"}`
  | `file.${"reverts" | "no-effect"}`
  | `swarm.${"external-ca" | "small-ingress"}`
  | `watcher.${"paused" | "silent" | "stalled" | "file-not-applied" | "other-file" | "no-reservations"}`;
