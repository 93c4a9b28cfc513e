import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";

/** Connections to local machines. Answers to a client in that range go to a higher port, and pass. */
const connections = ["to", "172.16.0.0/16", "ipproto", "tcp", "dport", "1-32767"];

/**
 * Until this process ends, keeps connections to a removed machine from leaving by the default route. It takes rules, because a route
 * would make belt consider the whole range as taken.
 */
export function setup(): void {
  // The number tells these rules from those of other runs.
  const taken = execFileSync("ip", ["rule"], { encoding: "utf8" });
  let first = 2 * randomInt(8000, 16_000);
  while (taken.includes(`\n${first}:`)) first += 2;
  for (const [index, action] of [["lookup", "main", "suppress_prefixlength", "0"], ["unreachable"]].entries()) {
    const rule = ["pref", String(first + index), ...connections, ...action];
    execFileSync("ip", ["rule", "add", ...rule]);
    // In reverse order: alone, the second rule would cut off the machines of other runs.
    process.prependListener("exit", () => execFileSync("ip", ["rule", "delete", ...rule]));
  }
}
