import { z } from "zod";
import type { EngineInfo, EngineVersion, LocalSwarm } from "../engine.ts";
import { text } from "./values.ts";

/** `GET /version`. */
export const versionSchema = z.object({ Version: z.string(), ApiVersion: z.string(), Os: text, Arch: text }).transform(
  (raw): EngineVersion => ({
    version: raw.Version,
    apiVersion: raw.ApiVersion,
    os: raw.Os,
    architecture: raw.Arch,
  }),
);

interface RawState {
  readonly LocalNodeState: "" | LocalSwarm["state"];
  readonly Error: string;
  readonly NodeID: string;
}

/**
 * An engine that has restarted its node by itself, for example because another manager was gone, reports `error` without a reason
 * from then on, although the node works. Source: `State` in daemon/cluster/noderunner.go of moby.
 */
function stateOf({ LocalNodeState: state, Error: reason, NodeID: id }: RawState): LocalSwarm["state"] {
  if (state === "error" && reason === "") return id === "" ? "pending" : "active";
  return state === "" ? "inactive" : state;
}

const localSwarmSchema = z
  .object({
    NodeID: text,
    NodeAddr: text,
    LocalNodeState: z.enum(["", "inactive", "pending", "active", "error", "locked"]),
    ControlAvailable: z.boolean().nullish(),
    Error: text,
    RemoteManagers: z.array(z.object({ Addr: z.string(), NodeID: text })).nullish(),
    Cluster: z.object({ ID: text }).nullish(),
  })
  .transform(
    (raw): LocalSwarm => ({
      state: stateOf(raw),
      nodeId: raw.NodeID,
      nodeAddress: raw.NodeAddr,
      isManager: raw.ControlAvailable ?? false,
      error: raw.Error,
      // A manager without a leader reports a cluster without an id.
      swarmId: raw.Cluster?.ID || undefined,
      managers: (raw.RemoteManagers ?? []).map((manager) => manager.Addr),
      ...(raw.RemoteManagers && { managerIds: raw.RemoteManagers.map((manager) => manager.NodeID) }),
    }),
  );

/** `GET /info`. */
export const infoSchema = z
  .object({
    ID: text,
    Name: text,
    ServerVersion: text,
    ContainersRunning: z.number().nullish(),
    DockerRootDir: z.string().nullish(),
    Driver: z.string().nullish(),
    DriverStatus: z.array(z.array(z.string())).nullish(),
    SecurityOptions: z.array(z.string()).nullish(),
    Containerd: z.object({ Namespaces: z.object({ Containers: text }).nullish() }).nullish(),
    LiveRestoreEnabled: z.boolean().nullish(),
    SystemTime: z.string().nullish(),
    Swarm: localSwarmSchema,
  })
  .transform(
    (raw): EngineInfo => ({
      id: raw.ID,
      hostname: raw.Name,
      version: raw.ServerVersion,
      swarm: raw.Swarm,
      containersRunning: raw.ContainersRunning ?? 0,
      ...(raw.DockerRootDir ? { rootFolder: raw.DockerRootDir } : {}),
      ...(raw.Driver ? { storageDriver: raw.Driver } : {}),
      ...(raw.DriverStatus?.flat().includes("io.containerd.snapshotter.v1") ? { hasSnapshotter: true } : {}),
      ...(raw.SecurityOptions?.includes("name=userns") ? { remapsUsers: true } : {}),
      ...(raw.Containerd?.Namespaces?.Containers ? { containerdNamespace: raw.Containerd.Namespaces.Containers } : {}),
      ...(raw.LiveRestoreEnabled ? { liveRestore: true } : {}),
      ...(raw.SystemTime ? { nowMs: Date.parse(raw.SystemTime) } : {}),
    }),
  );
