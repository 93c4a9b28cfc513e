import { field, mustRunScript } from "../../core/hosts/steps/script.ts";
import { findRoot } from "../../core/hosts/swarm-state.ts";
import type { Observed } from "../../core/observe/observed.ts";
import type { Connection } from "../../ssh/connection.ts";
import { messageOf } from "../../util/errors.ts";
import { type Finding, problem } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { notChecked } from "./machine-findings.ts";

/**
 * Sends an empty request as a manager does, trusting only the root. A signer refuses it in its own words, any other path is not found.
 * A server that asks for a client's certificate first has answered, too.
 */
const text = `
command -v openssl >/dev/null || { say untried "openssl is not installed there"; return; }
${findRoot}
trusted=$(mktemp) || return
if [ -n "$6" ]; then printf '%s\\n' "$6"; else cat "$root/swarm/certificates/swarm-root-ca.crt"; fi >"$trusted"
said=$(printf 'POST %s HTTP/1.0\\r\\nHost: %s\\r\\nContent-Type: application/json\\r\\nContent-Length: 2\\r\\n\\r\\n{}' "$5" "$1:$2" |
  timeout 10 openssl s_client -ign_eof -connect "$1:$2" -CAfile "$trusted" "$3" "$4" 2>&1)
rm -f "$trusted"
case $said in
  *"verify error"*) say fault "its TLS certificate is refused: $(echo "$said" | sed -n 's/^verify error:num=[0-9]*://p' | head -n 1)" ;;
  *'"success"'*) ;;
  *HTTP/1.[01]" 404"*|*HTTP/1.[01]" "[23]*) say fault "nothing signs at that path, which for cfssl is /api/v1/cfssl/sign" ;;
  *"BEGIN CERTIFICATE"*) ;;
  *"Connection refused"*) say fault "the connection is refused" ;;
  *CONNECTED*) say fault "it does not answer with TLS" ;;
  *) say fault "there is no connection to it" ;;
esac`;

/** What a manager finds at an external CA: why it cannot use it, or why it could not try. Both are empty if it can. */
export interface AuthorityAnswer {
  readonly fault: string;
  readonly untried: string;
}

/** Asks an external CA from a manager. Without `certificate`, the swarm's root is trusted. */
export async function askAuthority(
  connection: Connection,
  { url, certificate = "" }: { readonly url: string; readonly certificate?: string },
  signal: AbortSignal,
): Promise<AuthorityAnswer> {
  try {
    const { hostname, port, pathname, search } = new URL(url);
    const verify = /^\[|^[\d.]+$/.test(hostname) ? "-verify_ip" : "-verify_hostname";
    const args = [hostname, port || "443", verify, hostname.replace(/[[\]]/g, ""), pathname + search, certificate];
    const fields = await mustRunScript(connection, { title: "ask the external CA", text, args }, signal);
    return { fault: visibleLine(field(fields, "fault")), untried: field(fields, "untried") };
  } catch (error) {
    signal.throwIfAborted();
    return { fault: "", untried: messageOf(error) };
  }
}

/** Asks each manager whether it reaches the swarm's external CAs: any of them may have to renew a node's certificate. */
export async function unreachableAuthorities(
  { swarm, machines }: Observed,
  nodes: readonly { readonly name: string; readonly connection: Connection }[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const managers = nodes.filter(({ name }) => machines.some((view) => view.name === name && view.node?.manager));
  const asking = (swarm?.externalCas ?? []).flatMap((url) =>
    managers.map(async ({ name, connection }) => ({ name, url, ...(await askAuthority(connection, { url }, signal)) })),
  );
  const answers = await Promise.all(asking);
  const failed = Map.groupBy(
    answers.filter(({ fault }) => fault !== ""),
    ({ url, fault }) => `the external CA ${url}: ${fault}`,
  );
  const problems = [...failed].map(([what, some]): Finding => {
    const names = some.map(({ name }) => name);
    const message = `${compressNames(names)} cannot use ${what}. Without it, no node can join or renew its certificate`;
    const fix = "Start that CA, or open the way to it from the managers";
    return problem("certificates.external-ca", names, message, fix);
  });
  const untried = answers.flatMap(({ name, untried }) =>
    untried ? [[name, `the external CA: ${untried}`] as const] : [],
  );
  return [...problems, ...notChecked("certificates", untried)];
}
