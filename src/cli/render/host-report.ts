import type { HostReport } from "../../core/hosts/adopt/look.ts";
import type { Finding } from "../../core/plan/planned.ts";
import { count } from "../arguments/units.ts";

/** What was found on a host and what adopting it would change, for people. */
export function hostText(report: HostReport): string {
  const { name, address, user, hostKey, belongsTo } = report;
  const where = name === address ? user : `${address}, ${user}`;
  const lines = [
    `${name} (${where}): ${aboutHost(report)}`,
    ...(hostKey === undefined ? [] : [`  host key: ${hostKey}`]),
    ...(belongsTo ? [`  is already ${belongsTo.machine} of cluster ${belongsTo.cluster}`] : []),
    ...report.changes.map((change) => `  would ${change}`),
    ...(report.changes.length === 0 && !report.restart ? ["  would change nothing"] : []),
    ...(report.restart ? [`  would restart Docker Engine, which stops ${containers(report.restart.stops)}`] : []),
    `  unchanged: ${stays(report)}`,
    ...remarksOn(report).map((remark) => `  note: ${remark}`),
    ...report.obstacles.map((obstacle) => `  problem: ${obstacleText(obstacle)}`),
  ];
  return lines.map((line) => `${line}\n`).join("");
}

/** The same as the JSON document of `belt adopt --json`. */
export function hostJson(report: HostReport): Readonly<Record<string, unknown>> {
  const { warnings: _, ...rest } = report;
  return { ...rest, obstacles: report.obstacles.map(obstacleText), remarks: remarksOn(report) };
}

function remarksOn({ remarks, warnings }: HostReport): readonly string[] {
  return [...remarks, ...warnings.map(({ what, fix }) => `${what}; ${fix}`)];
}

function obstacleText({ what, fix }: Finding): string {
  return fix === undefined ? what : `${what} (${fix})`;
}

function aboutHost({ system, architecture, engine, containers: running, swarm }: HostReport): string {
  return [
    `${system} ${architecture}`,
    engine === undefined ? "no engine" : `Docker Engine ${engine}`,
    ...(running === undefined ? [] : [containers(running)]),
    ...(swarm === undefined || swarm === "inactive" ? [] : [`in a swarm (${swarm})`]),
  ].join(", ");
}

function containers(number: number): string {
  return number === 0 ? "no containers" : count(number, "container");
}

function stays({ hostname, storageDriver }: HostReport): string {
  const parts = [`hostname ${hostname}`, ...(storageDriver === undefined ? [] : [`storage driver ${storageDriver}`])];
  return [...parts, "containers and their data"].join(", ");
}
