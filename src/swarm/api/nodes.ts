import { z } from "zod";
import { sharedRead } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import type { NodeId } from "../../util/names.ts";
import type { EngineNodes, NodeUpdate, SwarmNode } from "../engine.ts";
import type { EngineCalls } from "./calls.ts";
import { labels, platform, resources, text, tlsInfo } from "./values.ts";

/** Adds the name of a node's machine, which no engine knows. */
export type NameNode = (node: SwarmNode) => SwarmNode;

/** The swarm's nodes, from a manager. */
export function nodesOf(calls: EngineCalls, named: NameNode = (node) => node): EngineNodes {
  const at = (nodeId: NodeId) => `/nodes/${encodeURIComponent(nodeId)}`;
  let hadAllCome = false;
  // Several machines may ask at once, and the list grows with the machines.
  const listAll = sharedRead(async (signal) => {
    const nodes = await calls.list("/nodes", nodeSchema, signal);
    calls.leader.see(nodes);
    const unclaimed = nodes.flatMap((node) => (hasCome(node) ? [] : node.id));
    hadAllCome = unclaimed.length === 0;
    return { listed: nodes.filter(hasCome).map(named), unclaimed };
  });
  return {
    list: async (signal) => (await listAll(signal)).listed,
    unclaimed: async (signal) => (hadAllCome ? [] : (await listAll(signal)).unclaimed),
    get: (nodeId, signal) =>
      calls
        .get(at(nodeId), nodeSchema, signal)
        .then((node) => (hasCome(node) ? named(node) : undefined), unlessMissing),
    update: (node, change, signal) =>
      calls.post(`${at(node.id)}/update?version=${node.version}`, updateBody(node, change), signal),
    remove: (nodeId, force, signal) => calls.delete(`${at(nodeId)}?force=${force}`, signal).catch(unlessMissing),
  };
}

/**
 * Whether an engine has ever reported as this node. A slow join asks for its certificate more than once, and each time the managers
 * add a node; those that no engine becomes stay in the list, and count as down only after a change of leader.
 */
function hasCome({ hostname, status, manager }: SwarmNode): boolean {
  return hostname !== "" || status === "down" || manager !== undefined;
}

function unlessMissing(error: unknown): undefined {
  if (!isBeltError(error, "engine.missing")) throw error;
}

/** The whole spec, because the engine replaces the old one. */
function updateBody(node: SwarmNode, change: NodeUpdate): object {
  return {
    ...(node.specName === undefined ? {} : { Name: node.specName }),
    Labels: change.labels ?? node.labels,
    Availability: change.availability ?? node.availability,
    Role: change.role ?? node.role,
  };
}

const managerStatusSchema = z
  .object({
    Leader: z.boolean().nullish(),
    Reachability: z.enum(["unknown", "unreachable", "reachable"]).nullish(),
    Addr: text,
  })
  .transform((raw) => ({
    leader: raw.Leader ?? false,
    reachability: raw.Reachability ?? ("unknown" as const),
    address: raw.Addr,
  }));

/** `GET /nodes/{id}`, and each item of `GET /nodes`. */
const nodeSchema = z
  .object({
    ID: z.string(),
    Version: z.object({ Index: z.number() }),
    UpdatedAt: z.string().nullish(),
    Spec: z.object({
      Name: text,
      Labels: labels,
      Role: z.enum(["manager", "worker"]),
      Availability: z.enum(["active", "pause", "drain"]),
    }),
    // Empty until the node has reported for the first time.
    Description: z
      .object({
        Hostname: text,
        Platform: platform.nullish(),
        Engine: z.object({ EngineVersion: text }).nullish(),
        Resources: resources.nullish(),
        TLSInfo: tlsInfo,
      })
      .nullish(),
    Status: z.object({
      State: z.enum(["unknown", "down", "ready", "disconnected"]).nullish(),
      Message: text,
      Addr: text,
    }),
    ManagerStatus: managerStatusSchema.nullish(),
  })
  .transform(
    (raw): SwarmNode => ({
      id: raw.ID,
      version: raw.Version.Index,
      ...(raw.UpdatedAt ? { updatedMs: Date.parse(raw.UpdatedAt) } : {}),
      ...(raw.Spec.Name === "" ? {} : { specName: raw.Spec.Name }),
      hostname: raw.Description?.Hostname ?? "",
      role: raw.Spec.Role,
      availability: raw.Spec.Availability,
      labels: raw.Spec.Labels,
      status: raw.Status.State ?? "unknown",
      message: raw.Status.Message,
      address: raw.Status.Addr,
      engineVersion: raw.Description?.Engine?.EngineVersion ?? "",
      ...(raw.Description?.Platform?.architecture && { platform: raw.Description.Platform }),
      ...(raw.Description?.Resources ? { resources: raw.Description.Resources } : {}),
      ...(raw.Description?.TLSInfo?.CertIssuerPublicKey && { issuer: raw.Description.TLSInfo.CertIssuerPublicKey }),
      manager: raw.ManagerStatus ?? undefined,
    }),
  );
