import type { RawObject } from "../../../swarm/engine.ts";
import { objectOf } from "../../../swarm/stacks/live.ts";
import { nameOf, referencesIn, stackLabel, subnetsOf, valueAt } from "../../../swarm/stacks/spec.ts";
import { objectAt } from "../../../swarm/tasks/previous-spec.ts";
import { belt, type Finding, finding, problem, warning } from "../../../util/finding.ts";
import { networksOverlap, parseIpv4Network } from "../../../util/net/ipv4-network.ts";
import { differences, optionText } from "../differences.ts";
import type { StackPlan } from "../plan.ts";
import { nextName, unequalSettings } from "./finding.ts";

/** Compares a stack's networks with the swarm's. Docker never changes one that exists, and says nothing. Pure. */
export function compareNetworks(plan: StackPlan): readonly Finding[] {
  const own = plan.desired.networks.flatMap((spec) => {
    const exists = objectOf(plan.live, { kind: "network", name: nameOf(spec) })?.settings;
    return exists ? changed(plan, exists, spec) : uncreatable(plan, spec);
  });
  return plan.desired.unselected ? own : [...own, ...leftOver(plan)];
}

/** Whether two sets of files say the same of a network, apart from its labels. Pure. */
export function isSameNetwork(a: RawObject, b: RawObject): boolean {
  const settingsOf = ({ Driver, Internal, Attachable, IPAM, Options }: RawObject) => ({
    Driver,
    Internal,
    Attachable,
    IPAM,
    Options,
  });
  return differences(settingsOf(a), settingsOf(b)).length === 0;
}

function changed({ live, writes }: StackPlan, exists: RawObject, spec: RawObject): readonly Finding[] {
  const name = nameOf(spec);
  const deployed = live.content?.networks.find((one) => nameOf(one) === name) ?? {};
  // The engine adds options and subnets of its own, so only those count that the files have, or had.
  const keys = ["encrypted", ...[spec, deployed].flatMap((one) => Object.keys(objectAt(one, "Options")))];
  const subnets = subnetsOf(spec);
  const settingsOf = (network: RawObject) => ({
    driver: String(network["Driver"] || "overlay"),
    internal: String(network["Internal"] === true),
    attachable: String(network["Attachable"] === true),
    "ipam.driver": String(valueAt(network, "IPAM", "Driver") || "default"),
    ...Object.fromEntries(keys.map((key) => [`driver_opts.${key}`, optionOf(network, key)])),
    ...(!subnets.every((one) => subnetsOf(exists).some((other) => isSameSubnet(one, other))) && {
      subnet: subnetsOf(network).join(" "),
    }),
  });
  const labelsOf = (network: RawObject) =>
    Object.fromEntries(
      [exists, spec]
        .flatMap((one) => Object.keys(objectAt(one, "Labels")))
        .map((key) => [`labels.${key}`, valueAt(network, "Labels", key)?.toString()]),
    );
  const settings = unequalSettings(settingsOf(exists), settingsOf(spec), optionText);
  const all = [...settings, ...unequalSettings(labelsOf(exists), labelsOf(spec), optionText)];
  if (all.length === 0) return [];
  const next = nextName(name, (one) => objectOf(live, { kind: "network", name: one }) !== undefined);
  const fix = overlap(spec, exists)
    ? `A new network cannot use the same subnet while the old network exists. Remove the stack (its volumes are kept), then deploy again: ${belt("stack rm", live.name)}`
    : `To move the services to a new network, give the network "name: ${next}" in the Compose file.`;
  const found = `the network ${name} differs from the Compose files, and Docker cannot change a network: ${all.join("; ")}`;
  // Neither plain docker nor 0.2.0, whose revisions have no `changes`, recorded a deploy that changed only a network.
  const wasDeployed = isSameNetwork(deployed, spec) || (live.content?.changes === undefined && writes.length === 0);
  return [
    finding(settings.length > 0 && !wasDeployed ? "problem" : "warning", "stack.network-differs", name, found, fix),
  ];
}

/** An empty `encrypted` turns encryption on. */
function optionOf(network: RawObject, key: string): string | undefined {
  const value = valueAt(network, "Options", key)?.toString();
  return key === "encrypted" && value === "" ? "true" : value;
}

/** Docker creates these without an error; no task ever gets an address in them. */
function uncreatable({ live, desired }: StackPlan, spec: RawObject): readonly Finding[] {
  const name = nameOf(spec);
  if (live.localNetworks?.includes(name)) {
    const found = `the network ${name} cannot be created: a manager has a local network of that name`;
    return [problem("stack.network-name-taken", name, found, "Give the network another name in the Compose file.")];
  }
  if (/^(?:bridge|host|ipvlan|macvlan|null)$/.test(String(spec["Driver"]))) {
    const found = `the network ${name} has the driver ${spec["Driver"]}, which creates a single-node network that services cannot use`;
    const fix = "Write driver: overlay, or create the network yourself with --scope swarm and mark it external.";
    return [problem("stack.network-driver", name, found, fix)];
  }
  const others = [
    ...live.objects.flatMap(({ settings }) => (settings?.["Driver"] === "overlay" ? [settings] : [])),
    ...desired.networks.slice(0, desired.networks.indexOf(spec)),
  ];
  const other = others.find((one) => overlap(spec, one));
  if (!other) return [];
  const found = `the subnet ${subnetsOf(spec).join(" ")} of the network ${name} overlaps ${subnetsOf(other).join(" ")} of ${nameOf(other)}`;
  return [problem("stack.subnet-overlap", name, found, "Choose another subnet, or leave the choice to the swarm.")];
}

/** They are never removed unasked: plain containers and stacks yet to come may rely on them. */
function leftOver({ live, content }: StackPlan): readonly Finding[] {
  const used = [...content.services, ...live.otherServices.map(({ spec }) => spec)].flatMap(referencesIn);
  return live.objects
    .filter(({ kind, labels }) => kind === "network" && labels[stackLabel] === live.name)
    .filter(({ id, name }) => !used.some((one) => one.kind === "network" && [id, name].includes(one.name)))
    .map(({ name }) =>
      warning(
        "stack.network-unused",
        name,
        `the network ${name} is no longer used by any service, and is not removed automatically`,
        belt("docker network rm", name).explained("To remove it after the deploy: "),
      ),
    );
}

function overlap(a: RawObject, b: RawObject): boolean {
  return subnetsOf(a).some((one) => subnetsOf(b).some((other) => subnetsOverlap(one, other)));
}

function subnetsOverlap(a: string, b: string): boolean {
  const [first, second] = [parseIpv4Network(a), parseIpv4Network(b)];
  return first && second ? networksOverlap(first, second) : a === b;
}

function isSameSubnet(a: string, b: string): boolean {
  return subnetsOverlap(a, b) && a.split("/")[1] === b.split("/")[1];
}
