import { areaOf, type Finding, type FindingReport, reportOf } from "../../util/finding.ts";

/** Something that is wrong with a cluster now, or that could not be asked. */
export interface Condition extends FindingReport {
  readonly kind: "problem" | "warning" | "unknown";
  readonly name:
    | "managers"
    | "nodes"
    | "services"
    | "disks"
    | "host"
    | "access"
    | "certificates"
    | "backup"
    | "watcher"
    | "balancer"
    | "dns";
  /** The name of the service that it is about, if it is about one. */
  readonly service?: string;
}

/** The public form of a finding about a cluster's health. */
export function conditionOf(found: Finding): Condition {
  const { code, severity, subject, rung } = found;
  const name = rung ? "nodes" : (areaOf(found) as Condition["name"]);
  const kind = severity === "problem" || severity === "warning" ? severity : "unknown";
  return {
    ...reportOf(found),
    kind,
    name,
    ...(name === "services" && code !== "services.unknown" && { service: subject }),
  };
}
