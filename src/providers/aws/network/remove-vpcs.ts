import { z } from "zod";
import { poll } from "../../../util/async/wait.ts";
import { BeltError } from "../../../util/errors.ts";
import { codeOf, unlessCode, unlessGone } from "../api/codes.ts";
import type { Client } from "../client.ts";
import type { Cloud } from "../cloud.ts";
import { clusterIdKey } from "../tags.ts";
import { listGateways, listSubnets, listVpcs } from "./vpc-calls.ts";

/** What is needed to remove something that may still be in use. */
type Remover = Pick<Cloud, "client" | "clock">;

/** How long things may stay in use after their instances are gone, and the pause between attempts. */
const releasingMs = 5 * 60_000;
const pauseMs = 5000;

/** Removes a cluster's own private networks with all their parts. */
export async function removeVpcs(remover: Remover, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const { client } = remover;
  const filters = [{ Name: `tag:${clusterIdKey}`, Values: [clusterId] }];
  const [vpcs, subnets, gateways] = await Promise.all([
    listVpcs(client, filters, signal),
    listSubnets(client, filters, signal),
    listGateways(client, filters, signal),
  ]);
  for (const { SubnetId } of subnets)
    await removeOnceUnused(remover, { what: `subnet ${SubnetId}`, action: "DeleteSubnet" }, signal, (ec2, options) =>
      ec2.deleteSubnet({ SubnetId }, options),
    );
  for (const { InternetGatewayId, Attachments } of gateways) {
    for (const { VpcId } of Attachments) {
      if (VpcId === undefined) continue;
      const about = { what: `internet gateway ${InternetGatewayId}`, action: "DetachInternetGateway" };
      await removeOnceUnused(remover, about, signal, (ec2, options) =>
        ec2.detachInternetGateway({ InternetGatewayId, VpcId }, options),
      ).catch(unlessCode(/^Gateway\.NotAttached$/));
    }
    const about = { what: `internet gateway ${InternetGatewayId}`, action: "DeleteInternetGateway" };
    await removeOnceUnused(remover, about, signal, (ec2, options) =>
      ec2.deleteInternetGateway({ InternetGatewayId }, options),
    );
  }
  for (const { VpcId } of vpcs)
    await removeOnceUnused(remover, { what: `VPC ${VpcId}`, action: "DeleteVpc" }, signal, (ec2, options) =>
      ec2.deleteVpc({ VpcId }, options),
    );
  return [
    ...subnets.map(({ SubnetId }) => `the subnet ${SubnetId}`),
    ...gateways.map(({ InternetGatewayId }) => `the internet gateway ${InternetGatewayId}`),
    ...vpcs.map(({ VpcId }) => `the VPC ${VpcId}`),
  ];
}

/** Removes something as soon as nothing uses it any more; does nothing if it is already gone. */
export async function removeOnceUnused(
  { client, clock }: Remover,
  { what, action }: { readonly what: string; readonly action: string },
  signal: AbortSignal,
  act: Parameters<Client["call"]>[1],
): Promise<void> {
  const about = { doing: `remove the ${what}`, action };
  const retryIf = (error: unknown): boolean =>
    /^(DependencyViolation|ResourceInUse|InvalidGroup\.InUse|InvalidIPAddress\.InUse)$/.test(codeOf(error) ?? "");
  const remove = (): Promise<true> =>
    client
      .call(z.unknown(), act, about, signal)
      .catch(unlessGone)
      .then(() => true);
  if (!(await poll({ clock }, { ms: releasingMs, everyMs: pauseMs, what, retryIf }, signal, remove))) throw inUse(what);
}

function inUse(what: string): BeltError {
  return new BeltError("provider.unavailable", `cannot remove the ${what}: it is still in use`, {
    hint: "Remove what still uses it, then run the same command again.",
    retryable: true,
  });
}
