import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { codeOf, onceSeen } from "../api/codes.ts";
import type { Cloud } from "../cloud.ts";
import { atomsOf, minus, type Permission } from "../permissions.ts";
import { listGroups } from "./security-group-list.ts";

/** A change to the rules of a security group. */
export interface RuleChange {
  readonly id: string;
  readonly name: string;
  readonly action: "Authorize" | "Revoke";
}

/** The pauses before each check of the rules, which EC2 may list late. */
const lookAfterMs: readonly number[] = [0, 1000, 3000, 5000, 8000];

/**
 * Adds rules to a security group, or removes them, with one call for all. EC2 changes all of them or none, and changes none if one
 * is already there, or already gone: after a lost reply, or because its list was late. The rules are then changed one by one, and
 * read again.
 *
 * @throws BeltError `provider.unavailable` if the rules are not as wanted in the end.
 */
export async function setRules(
  cloud: Pick<Cloud, "client" | "clock">,
  change: RuleChange,
  permissions: readonly Permission[],
  signal: AbortSignal,
): Promise<void> {
  if (await callOnce(cloud, change, permissions, signal)) return;
  if (permissions.length > 1) for (const one of permissions) await callOnce(cloud, change, [one], signal);
  for (const pauseMs of lookAfterMs) {
    await cloud.clock.sleep(pauseMs, signal);
    const [group] = await listGroups(cloud.client, [{ Name: "group-id", Values: [change.id] }], signal);
    const missing = minus(permissions, atomsOf(group?.IpPermissions ?? []));
    if (missing.length === (change.action === "Authorize" ? 0 : permissions.length)) return;
  }
  const state = change.action === "Authorize" ? "already exist, but does not list them" : "are gone, but lists them";
  throw new BeltError("provider.unavailable", `EC2 reports that rules of the security group ${change.name} ${state}`, {
    hint: "Run the same command again in a minute.",
    retryable: true,
  });
}

/** Resolves with whether the call took effect; otherwise, at least one of the rules was as wanted before. */
async function callOnce(
  { client, clock }: Pick<Cloud, "client" | "clock">,
  { id, name, action }: RuleChange,
  permissions: readonly Permission[],
  signal: AbortSignal,
): Promise<boolean> {
  const about = { doing: `change the security group ${name}`, action: `${action}SecurityGroupIngress` };
  const input = { GroupId: id, IpPermissions: permissions.map((permission) => structuredClone(permission)) };
  const isDone = action === "Authorize" ? "InvalidPermission.Duplicate" : "InvalidPermission.NotFound";
  return await onceSeen(clock, signal, async () => {
    try {
      await client.call(
        z.unknown(),
        (ec2, options) =>
          action === "Authorize"
            ? ec2.authorizeSecurityGroupIngress(input, options)
            : ec2.revokeSecurityGroupIngress(input, options),
        about,
        signal,
      );
      return true;
    } catch (error) {
      if (codeOf(error) === isDone) return false;
      throw error;
    }
  });
}
