import { parseIpv4Network } from "../../util/net/ipv4-network.ts";
import type { Problem } from "../provider.ts";

/** The subnets that machines can be in. */
export interface Room {
  /** The network of one subnet: only its size matters. */
  readonly range: string;
  /** How many subnets of this size there are; 1 by default. */
  readonly subnets?: number;
  /** How many addresses of each subnet the cloud keeps for itself. */
  readonly reserved: number;
  /** How to get more room. */
  readonly hint: string;
}

/** Reports more machines than their subnets have addresses for. */
export function subnetProblems(machines: number, room: Room): readonly Problem[] {
  const { range, subnets = 1, reserved, hint } = room;
  const network = parseIpv4Network(range);
  if (!network) return [];
  const most = subnets * (network.last - network.first + 1 - reserved);
  if (machines <= most) return [];
  return [{ message: `${machines} machines do not fit their network, which has ${most} addresses for them`, hint }];
}
