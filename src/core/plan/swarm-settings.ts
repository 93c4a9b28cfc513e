import type { SwarmSpec } from "../../config/types.ts";
import type { LiveChange, LiveSettings, SwarmSettings } from "../../swarm/engine.ts";
import { type Finding, warning } from "../../util/finding.ts";
import type { Change } from "./planned.ts";

/** The settings that the file can change in a running swarm, each with a value as text. */
const live = {
  certExpiryHours: (value) => `certificates of nodes are valid for ${value}`,
  taskHistory: (value) => `${value} tasks are kept for each slot`,
  snapshotInterval: (value) => `managers take a snapshot every ${value} log entries`,
  autolock: (value) => `autolock is ${value}`,
} satisfies Record<keyof LiveSettings, (value: string) => string>;

const keys = ["certExpiryHours", "taskHistory", "snapshotInterval", "autolock"] as const;

/** The settings that the file sets and that a running swarm can change, where they differ. Pure. */
export function settingsToChange(spec: SwarmSpec, actual: SwarmSettings): LiveChange {
  return Object.fromEntries(
    keys.flatMap((key) => (spec[key] === undefined || spec[key] === actual[key] ? [] : [[key, spec[key]]])),
  );
}

/** {@link settingsToChange} as text, one sentence each. */
export function describeChange(actual: SwarmSettings, change: LiveChange): readonly string[] {
  return settingChanges(actual, change).map(({ reason }) => reason);
}

/** {@link settingsToChange} for a plan. */
export function settingChanges(
  actual: SwarmSettings,
  change: LiveChange,
): readonly Pick<Change, "reason" | "values">[] {
  return keys.flatMap((key) => {
    const desired = change[key];
    if (desired === undefined) return [];
    const [from, to] = [asText(key, actual[key]), asText(key, desired)];
    return { reason: `${live[key](from)}, should be ${to}`, values: [key, from, to] };
  });
}

function asText(key: keyof LiveSettings, value: number | boolean): string {
  if (typeof value === "boolean") return value ? "on" : "off";
  return key === "certExpiryHours" ? `${value}h` : `${value}`;
}

/** Where the file differs from its swarm in what only a new swarm can have, and what to know about a swarm made by others. Pure. */
export function swarmFindings(spec: SwarmSpec, actual: SwarmSettings): readonly Finding[] {
  const { dataPathPort, addressPools, subnetSize, externalCas } = actual;
  const pools = `${addressPools.join(", ")} in subnets of /${subnetSize}`;
  const desired = spec.addressPools.map(({ base }) => base);
  const hasOtherPools =
    desired.length > 0 &&
    (desired.toSorted().join() !== addressPools.toSorted().join() || spec.addressPools[0]?.size !== subnetSize);
  const findings: Finding[] = [];
  if (spec.dataPathPort !== undefined && spec.dataPathPort !== dataPathPort) {
    const message = `overlay traffic uses port ${dataPathPort}, not ${spec.dataPathPort}: the port of an existing swarm cannot be changed`;
    findings.push(warning("drifted.data-path-port", "swarm", message, `set swarm.dataPathPort to ${dataPathPort}`));
  }
  if (hasOtherPools) {
    const message = `the swarm's address pools are ${pools}, not those of the cluster file: the pools of an existing swarm cannot be changed`;
    const fix = "set swarm.addressPools to the swarm's actual pools";
    findings.push(warning("drifted.address-pools", "swarm", message, fix));
  }
  if (externalCas.length > 0) {
    const message = `an external certificate authority (${externalCas.join(", ")}) signs the certificates of its nodes`;
    const fix = "before nodes join, make sure that the managers reach it";
    findings.push(warning("swarm.external-ca", "swarm", message, fix));
  }
  return findings;
}
