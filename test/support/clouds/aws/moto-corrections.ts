// Where moto would stop belt although AWS does not. The contract in test/contract/aws asserts each of these faults.
import type { Clients } from "./clients.ts";

/** The parameters of a call, changed so that moto does what AWS does with the original ones. */
export function asMotoNeeds(form: URLSearchParams): URLSearchParams {
  // It launches only the least number of instances.
  if (form.has("MaxCount")) form.set("MinCount", form.get("MaxCount") ?? "");
  // It refuses a second termination if the first has deleted the interface.
  form.delete("NetworkInterface.1.DeleteOnTermination");
  // It fails on a rule without ports, such as that for ESP.
  const rules = [...form.keys()].flatMap((key) => /^(IpPermissions\.\d+)\.IpProtocol$/.exec(key)?.[1] ?? []);
  for (const key of rules.flatMap((rule) => [`${rule}.FromPort`, `${rule}.ToPort`]))
    if (!form.has(key)) form.set(key, "-1");
  return form;
}

/** Does what moto leaves undone of a call that it has accepted. */
export async function finishFor(moto: Clients, form: URLSearchParams): Promise<void> {
  if (form.get("Action") === "TerminateInstances") await freeAddresses(moto, new Set(form.values()));
  if (form.get("Action") === "ModifyListener") await linkTargetGroup(moto, form.get("ListenerArn") ?? "");
}

/** A terminated instance keeps its elastic address. */
async function freeAddresses({ ec2 }: Clients, terminated: ReadonlySet<string>): Promise<void> {
  for (const { InstanceId, AssociationId } of (await ec2.describeAddresses({})).Addresses ?? [])
    if (InstanceId && terminated.has(InstanceId)) await ec2.disassociateAddress({ AssociationId });
}

/** A target group counts as a balancer's only once a listener has been created for it, so this makes one for a moment. */
async function linkTargetGroup({ elb }: Clients, arn: string): Promise<void> {
  const { Listeners: [{ LoadBalancerArn, DefaultActions } = {}] = [] } = await elb.describeListeners({
    ListenerArns: [arn],
  });
  const { Listeners } = await elb.createListener({ LoadBalancerArn, DefaultActions, Protocol: "TCP", Port: 65_535 });
  await elb.deleteListener({ ListenerArn: Listeners?.[0]?.ListenerArn });
}
