import { onMachines } from "../../../core/hosts/on-machines.ts";
import { mustRunScript } from "../../../core/hosts/steps/script.ts";
import type { Command } from "../../../util/finding.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import type { Link } from "../overlay.ts";
import type { Peer } from "../ports.ts";
import { byRejoining, type Explanation } from "./fault.ts";

type End = Pick<Peer, "connection" | "dataPath" | "managerPort" | "name" | "remark">;

/**
 * Why overlay networks carry nothing over these links, if a node sends from another address than the one that the swarm knows: its
 * answers then go astray without a word. `undefined` if none does, or none can tell.
 */
export async function wrongSource(
  links: readonly Pick<Link, "from" | "to">[],
  nodes: readonly End[],
  signal: AbortSignal,
): Promise<Explanation | undefined> {
  const asked = nodes.map(async ({ name, connection, dataPath }) => {
    const isLinked = (other: End) => links.some(({ from, to }) => from === name && to === other.name);
    const args = nodes.filter(isLinked).map((other) => other.dataPath);
    if (args.length === 0) return undefined;
    const text = 'for peer; do say route "$(ip -o route get "$peer")"; done';
    const fields = await mustRunScript(connection, { title: "read the routes to other nodes", text, args }, signal);
    return judgeSource(name, dataPath, fields.get("route") ?? []);
  });
  const results = await Promise.allSettled(asked);
  signal.throwIfAborted();
  const found = results.flatMap((one) => (one.status === "fulfilled" && one.value ? one.value : []));
  if (found.length === 0) return undefined;
  const odd = nodes.filter(({ name, remark }) => remark && links.some(({ from, to }) => [from, to].includes(name)));
  if (odd.length > 0 && odd.every(({ managerPort }) => managerPort === undefined))
    return { cause: odd.map(({ remark }) => remark).join("; "), ...byRejoining(odd.map(({ name }) => name)) };
  return found.reduce((all, one) => ({ cause: `${all.cause}; ${one.cause}`, fix: all.fix.and(one.fix) }));
}

/** @param routes what `ip route get` says of the other nodes. Pure. */
function judgeSource(
  name: string,
  own: string,
  routes: readonly string[],
): { cause: string; fix: Command } | undefined {
  const wrong = routes.flatMap((route) => {
    const [, way, source] = /^(\S+(?: via \S+)? dev \S+).* src (\S+)/.exec(route) ?? [];
    return way && source !== own ? [{ way, source }] : [];
  });
  if (wrong.length === 0) return undefined;
  const commands = wrong.map(({ way }) => quoteCommand(["ip", "route", "replace", ...way.split(" "), "src", own]));
  return {
    cause: `${name} sends from ${wrong[0]?.source}, but the swarm knows it at ${own} (also change its network configuration, or the fix is lost on reboot)`,
    fix: onMachines([name], commands.join(" && ")),
  };
}
