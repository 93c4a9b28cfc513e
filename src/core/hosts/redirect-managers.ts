import { isIPv6 } from "node:net";
import type { Connection } from "../../ssh/connection.ts";
import { gossipPort, hostAndPort, managementPort } from "../../swarm/ports.ts";
import { mustRunScript } from "./steps/script.ts";

/** The service that holds the redirection, and the chain with its rules. */
const unit = "beltkit-former-managers";
const chain = "BELTKIT-FORMER";

/** How long a redirection lasts if nobody ends it, in seconds. */
const longest = 180;

/** Marks belt's own routes. No routing daemon uses this number. */
const routeMark = "proto 237";

const endChain = `$tables -w -t nat -D OUTPUT -j ${chain}; $tables -w -t nat -F ${chain}; $tables -w -t nat -X ${chain}`;

/** The service runs `$end`, also if this process is killed. */
const beginChain = `
systemctl stop ${unit} 2>/dev/null
sh -c "$end" 2>/dev/null
systemd-run --quiet --collect --unit=${unit} -p "ExecStopPost=-/bin/sh -c '$end'" sleep ${longest} || exit 1
"$tables" -w -t nat -N ${chain} || exit 1`;

/** A connection without a route would fail before it met the rules. */
const redirectScript = `
tables=$1 to=$2 port=$3 hangs_up=$4
shift 4
in="PREROUTING -p tcp --dport ${managementPort} -m addrtype --dst-type LOCAL -j REDIRECT --to-ports $port"
end="${endChain}"
[ -z "$port" ] || end="$end; $tables -w -t nat -D $in"
for from; do end="$end; ip route del $from ${routeMark}"; done
[ -z "$hangs_up" ] || for from; do end="$end; ss -Kt dst [$from]:${managementPort}"; done
link=$(ip -o route get "$(echo "\${to%:*}" | tr -d '[]')" | sed -n 's/.* \\(dev [^ ]*\\).* \\(src [^ ]*\\).*/\\1 \\2/p')
${beginChain}
for from; do
  ip route get "$from" >/dev/null 2>&1 || ip route add "$from" $link ${routeMark}
  "$tables" -w -t nat -A ${chain} -d "$from" -p tcp --dport ${managementPort} -j DNAT --to-destination "$to" || exit 1
done
"$tables" -w -t nat -I OUTPUT -j ${chain} || exit 1
[ -z "$port" ] || "$tables" -w -t nat -I $in`;

/** Where connections to managers go instead. */
export interface Redirection {
  /** The addresses of former managers. */
  readonly former: readonly string[];
  /** The address of a living manager. */
  readonly to: string;
  /** The port on this machine that gets what others send to its manager. */
  readonly arriving?: number;
  /** Whether its connections end with it: they would keep the machine from a former manager that returns. */
  readonly hangsUp?: boolean;
}

/**
 * Leads a machine's own connections to former managers to a living one, for some minutes: its engine, which knows only their
 * addresses, then learns the present ones without a restart. Managers prove themselves by their certificates, not by addresses.
 *
 * @throws BeltError `ssh.*`
 */
export async function redirectManagers(
  connection: Connection,
  { former, to, arriving, hangsUp }: Redirection,
  signal: AbortSignal,
): Promise<void> {
  const tables = isIPv6(to) ? "ip6tables" : "iptables";
  const args = [tables, hostAndPort(to, managementPort), String(arriving ?? ""), hangsUp ? "yes" : "", ...former];
  await mustRunScript(
    connection,
    { title: "redirect the engine to the new manager", text: redirectScript, args },
    signal,
  );
}

const gossipScript = `
tables=$1 to=$2
shift 2
end="${endChain}"
${beginChain}
for living; do "$tables" -w -t nat -A ${chain} -d "$living" -j RETURN || exit 1; done
"$tables" -w -t nat -A ${chain} -p tcp --dport ${gossipPort} -j DNAT --to-destination "$to" || exit 1
"$tables" -w -t nat -I OUTPUT -j ${chain}`;

/** Leads an engine's search for lost gossip peers to a manager, from which it learns the present ones. Ends any other redirection. */
export async function redirectGossip(
  connection: Connection,
  { living, to }: { readonly living: readonly string[]; readonly to: string },
  signal: AbortSignal,
): Promise<void> {
  const args = [isIPv6(to) ? "ip6tables" : "iptables", to, ...living];
  await mustRunScript(connection, { title: "redirect the engine's gossip", text: gossipScript, args }, signal);
}

/** Ends a redirection, if there is one. */
export async function endRedirection(connection: Connection, signal: AbortSignal): Promise<void> {
  await mustRunScript(connection, { title: "end the redirection", text: `systemctl stop ${unit} || true` }, signal);
}
