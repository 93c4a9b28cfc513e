import { runtimeIn, runtimeLines } from "../../core/hosts/packages/runtime.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { runtimeText } from "../../core/plan/engine-upgrade.ts";
import type { Connection } from "../../ssh/connection.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { messageOf } from "../../util/errors.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { notChecked } from "./machine-findings.ts";

const maxAtOnce = 48;

/** belt cannot upgrade an engine that apt did not install, so it says nothing of that one's runtime. */
const script = {
  title: "look for a newer containerd and runc",
  text: `dpkg-query -W -f '\${db:Status-Status}\\n' docker-ce docker.io 2>/dev/null | grep -qx installed || return 0${runtimeLines}`,
};

/** Warns of nodes whose apt knows a newer containerd or runc. Apt's lists are read as they are: `doctor` changes nothing. */
export async function outdatedRuntimes(
  nodes: readonly { readonly name: string; readonly connection: Connection }[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const results = await mapBounded(nodes, maxAtOnce, ({ connection }) => mustRunScript(connection, script, signal));
  signal.throwIfAborted();
  const read = results.map((result, index) => ({ name: nodes[index]?.name ?? "", result }));
  const outdated = read.flatMap(({ name, result }) => {
    const changes = result.status === "fulfilled" ? runtimeIn(result.value) : [];
    return changes.length > 0 ? [{ name, changes: visibleLine(changes.map(runtimeText).join(", ")) }] : [];
  });
  const warnings = [...Map.groupBy(outdated, ({ changes }) => changes)].map(([changes, some]): Finding => {
    const machines = some.map(({ name }) => name);
    const what = `the container runtime on ${compressNames(machines)} is outdated, and may lack security fixes: ${changes}`;
    const fix = belt("upgrade engine", compressNames(machines));
    return warning("engines.outdated-runtime", machines, what, fix);
  });
  const unread = read.flatMap(({ name, result }) =>
    result.status === "rejected" ? [[name, messageOf(result.reason)] as const] : [],
  );
  return [...warnings, ...notChecked("engines", unread)];
}
