import { z } from "zod";
import type { Client } from "../client.ts";
import type { Filters } from "../instances.ts";
import { permissionSchema } from "../permissions.ts";

const groupSchema = z.object({
  GroupId: z.string(),
  GroupName: z.string(),
  VpcId: z.string().optional(),
  IpPermissions: z.array(permissionSchema).default([]),
});

/** A security group. */
export type SecurityGroup = z.infer<typeof groupSchema>;

/** All security groups that match the filters. */
export async function listGroups(
  client: Client,
  filters: Filters,
  signal: AbortSignal,
): Promise<readonly SecurityGroup[]> {
  const about = { doing: "list security groups", action: "DescribeSecurityGroups" };
  const schema = z.object({ SecurityGroups: z.array(groupSchema).default([]) });
  const input = { Filters: filters.map(({ Name, Values }) => ({ Name, Values: [...Values] })) };
  const act: Parameters<Client["call"]>[1] = (ec2, options) => ec2.describeSecurityGroups(input, options);
  return (await client.call(schema, act, about, signal)).SecurityGroups;
}
