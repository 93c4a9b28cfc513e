import { belt, type Finding, problem, unknown } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { ProxyStatus } from "../resources/haproxy/survey.ts";

/** What is wrong with one of the balancer's own machines. Pure. */
export function proxyFinding({ name, state, why = "", unit }: ProxyStatus): Finding | undefined {
  const up = belt("up");
  switch (state) {
    case "running":
      return undefined;
    case "silent":
      return unknown("balancer.unknown", [name], visibleLine(`cannot ask HAProxy on ${name}: ${why}`), belt("doctor"));
    case "off":
      return problem("balancer.machine-off", [name], `the balancer's machine ${name} is not running`, up);
    case "stopped":
      return problem("balancer.proxy-stopped", [name], `HAProxy does not run on ${name}`, up);
    case "blocked": {
      const fix = unit
        ? belt("ssh", name, "--", "sudo", "systemctl", "disable", "--now", unit).and(up)
        : "stop that program, then run belt up";
      return problem("balancer.port-taken", [name], visibleLine(`HAProxy does not run on ${name}: ${why}`), fix);
    }
  }
}
