import { describe } from "vitest";
import { addressTests } from "./addresses.ts";
import { balancerTests } from "./balancers.ts";
import { catalogTests } from "./catalog.ts";
import { instanceTests } from "./instances.ts";
import { keyTests } from "./keys.ts";
import { networkTests } from "./networks.ts";
import { recordTests } from "./records.ts";
import { securityGroupTests } from "./security-groups.ts";
import { type AwsServer, testsOn } from "./server.ts";
import { volumeTests } from "./volumes.ts";

/**
 * What belt relies on in the APIs of AWS, asked through the SDK alone. Our fake and moto both pass it, so a belief that only the fake
 * shares shows here. Neither is AWS: where they differ, the expectation for the fake follows the API reference. `open` is called once
 * for each test.
 */
export function describeAwsApi(open: () => Promise<AwsServer>): void {
  const it = testsOn(open);
  describe("EC2's catalog", () => catalogTests(it));
  describe("EC2's networks", () => networkTests(it));
  describe("EC2's security groups", () => securityGroupTests(it));
  describe("EC2's key pairs", () => keyTests(it));
  describe("EC2's instances", () => instanceTests(it));
  describe("EC2's elastic addresses", () => addressTests(it));
  describe("EBS", () => volumeTests(it));
  describe("Elastic Load Balancing", () => balancerTests(it));
  describe("Route 53", () => recordTests(it));
}
