import { clusterIdKey } from "./tags.ts";

/** Read-only actions; EC2 has no finer permissions for them. */
const reads = [
  "DescribeAddresses",
  "DescribeAvailabilityZones",
  "DescribeImages",
  "DescribeInstanceTypeOfferings",
  "DescribeInstanceTypes",
  "DescribeInstances",
  "DescribeInternetGateways",
  "DescribeKeyPairs",
  "DescribeRouteTables",
  "DescribeSecurityGroups",
  "DescribeSubnets",
  "DescribeVpcs",
];

/** Actions that create something. */
const makes = [
  "AllocateAddress",
  "CreateInternetGateway",
  "CreateSecurityGroup",
  "CreateSubnet",
  "CreateVpc",
  "ImportKeyPair",
  "RunInstances",
];

/** Actions that change or remove something; allowed only on things with a cluster's tag. */
const changes = [
  "AssociateAddress",
  "AttachInternetGateway",
  "AuthorizeSecurityGroupIngress",
  "DeleteInternetGateway",
  "DeleteKeyPair",
  "DeleteSecurityGroup",
  "DeleteSubnet",
  "DeleteTags",
  "DeleteVpc",
  "DetachInternetGateway",
  "ModifyInstanceAttribute",
  "RebootInstances",
  "ReleaseAddress",
  "RevokeSecurityGroupIngress",
  "StartInstances",
  "StopInstances",
  "TerminateInstances",
];

const named = (actions: readonly string[]): readonly string[] => actions.map((action) => `ec2:${action}`);

/**
 * The minimum permissions of the credentials, as an IAM policy. Source: the service authorization reference of EC2. A VPC's main
 * route table is created with it and has no tag of its own, so CreateRoute is allowed without the tag.
 */
export const policy = `${JSON.stringify(
  {
    Version: "2012-10-17",
    Statement: [
      { Sid: "BeltkitLooks", Effect: "Allow", Action: named(reads), Resource: "*" },
      { Sid: "BeltkitMakes", Effect: "Allow", Action: named([...makes, "CreateRoute"]), Resource: "*" },
      {
        Sid: "BeltkitTagsWhatItMakes",
        Effect: "Allow",
        Action: named(["CreateTags"]),
        Resource: "*",
        Condition: { StringEquals: { "ec2:CreateAction": makes } },
      },
      // For aws.instanceProfile: the name of the role stands in for one that the reader puts here.
      {
        Sid: "BeltkitPassesTheRoleOfInstanceProfile",
        Effect: "Allow",
        Action: ["iam:PassRole"],
        Resource: "arn:aws:iam::*:role/ROLE_OF_INSTANCE_PROFILE",
      },
      {
        Sid: "BeltkitChangesItsOwn",
        Effect: "Allow",
        Action: named([...changes, "CreateTags"]),
        Resource: "*",
        Condition: { Null: { [`aws:ResourceTag/${clusterIdKey}`]: "false" } },
      },
      { Sid: "BeltkitReadsQuotas", Effect: "Allow", Action: ["servicequotas:GetServiceQuota"], Resource: "*" },
      // The first spot instance of an account creates this role.
      {
        Sid: "BeltkitUsesSpot",
        Effect: "Allow",
        Action: ["iam:CreateServiceLinkedRole"],
        Resource: "*",
        Condition: { StringEquals: { "iam:AWSServiceName": "spot.amazonaws.com" } },
      },
    ],
  },
  undefined,
  2,
)}\n`;
