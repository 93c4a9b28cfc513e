import { belt, type Finding, type Fix, problem, unknown } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { ProxyStatus } from "../resources/haproxy/survey.ts";

/** What is wrong with one of `all` the balancer's own machines. Pure. */
export function proxyFinding(
  { name, state, why = "" }: ProxyStatus,
  all: readonly ProxyStatus[] = [],
): Finding | undefined {
  const up = upAfterUnblocking(all);
  switch (state) {
    case "running":
      return undefined;
    case "silent":
      return unknown("balancer.unknown", [name], visibleLine(`cannot ask HAProxy on ${name}: ${why}`), belt("doctor"));
    case "off":
      return problem("balancer.machine-off", [name], `the balancer's machine ${name} is not running`, up);
    case "stopped":
      return problem("balancer.proxy-stopped", [name], `HAProxy does not run on ${name}`, up);
    case "blocked":
      return problem("balancer.port-taken", [name], visibleLine(`HAProxy does not run on ${name}: ${why}`), up);
  }
}

/** `up` fails as long as a port is taken on any machine. */
function upAfterUnblocking(all: readonly ProxyStatus[]): Fix {
  const blocked = all.filter(({ state }) => state === "blocked");
  if (blocked.some(({ unit }) => !unit))
    return `stop the program that has HAProxy's port on ${blocked.map(({ name }) => name).join(", ")}, then run belt up`;
  return blocked.reduceRight(
    (rest, { name, unit = "" }) => belt("ssh", name, "--", "sudo", "systemctl", "disable", "--now", unit).and(rest),
    belt("up"),
  );
}
