import { EC2 } from "@aws-sdk/client-ec2";
import { ElasticLoadBalancingV2 } from "@aws-sdk/client-elastic-load-balancing-v2";
import { Route53 } from "@aws-sdk/client-route-53";
import { goodKeys } from "./fake-aws.ts";

/** The SDK's own clients, with which a test reads and changes an account without belt. */
export interface Clients {
  readonly ec2: EC2;
  readonly elb: ElasticLoadBalancingV2;
  readonly route53: Route53;
}

export const region = "us-east-1";

/** Clients for a server that plays all services. They repeat no call, so that a test sees the first answer. */
export function clientsOf(endpoint: string): Clients {
  const credentials = { accessKeyId: goodKeys.id, secretAccessKey: goodKeys.secret };
  const config = () => ({ region, endpoint, credentials, maxAttempts: 1 });
  return { ec2: new EC2(config()), elb: new ElasticLoadBalancingV2(config()), route53: new Route53(config()) };
}
