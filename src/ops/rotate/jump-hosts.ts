import path from "node:path";
import type { ClusterContext } from "../../core/context.ts";
import type { Machine } from "../../providers/provider.ts";
import { hopsOf } from "../../ssh/openssh/carrier.ts";
import { LoginTrail } from "../../ssh/openssh/login-trail.ts";
import { environmentOf, type OwnHost, routeArguments, sshArguments } from "../../ssh/openssh/own-host.ts";
import { fingerprintOf } from "../../ssh/public-key.ts";
import { sshKeyFile } from "../../state/keys/keys.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";
import type { ProcessResult } from "../../util/process/processes.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type KeyEdit, ownEditScript } from "../access/key-lines.ts";

const answerMs = 60_000;

/**
 * The jump hosts that the user's OpenSSH logs in to with the cluster's key: they need the new key before any machine behind them. Each is
 * asked which key it accepts.
 *
 * @throws BeltError `ssh.client` if that is a copy of the key, which belt cannot replace; `ssh.unreachable` if such a host does not answer.
 */
export async function jumpHostsWithKey(
  context: ClusterContext,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly OwnHost[]> {
  const { spec, keyring, folder, deps } = context;
  const chains = new Set([spec.ssh.jump, ...machines.map(({ given }) => given?.jump)].flatMap((one) => one ?? []));
  const hops = new Map([...chains].flatMap(hopsOf).map((hop) => [JSON.stringify(hop), hop]));
  const { current, former } = await keyring.ssh();
  const ours = [current, ...former].map(({ publicKey }) => fingerprintOf(publicKey));
  const keyFile = path.resolve(sshKeyFile(folder));
  const isKeyFile = (name: string): boolean => path.resolve(name.replace(/^~(?=\/)/, deps.homeFolder)) === keyFile;
  const usesKey = async (hop: OwnHost): Promise<boolean> => {
    const trail = new LoginTrail();
    for (const line of (await ssh(context, hop, { flags: ["-v"], script: "" }, signal)).stderr.split("\n"))
      trail.take(line);
    if (trail.accepted === undefined || trail.jump) {
      const argv = ["ssh", "-G", ...routeArguments(hop), "--", hop.address];
      const { stdout } = await deps.run(argv, { signal, env: deps.env });
      if (![...stdout.matchAll(/^identityfile (.*)$/gm)].some(([, name = ""]) => isKeyFile(name))) return false;
      throw new BeltError("ssh.unreachable", `the jump host ${hop.address} needs the new SSH key, but lets nobody in`, {
        hint: `See why: ssh -v ${hop.address}`,
      });
    }
    if (!ours.includes(trail.acceptedFingerprint ?? "")) return false;
    if (isKeyFile(trail.accepted)) return true;
    throw new BeltError(
      "ssh.client",
      `your SSH logs in to the jump host ${hop.address} with a copy of the cluster's key, which would stop working: ${visibleLine(trail.accepted)}`,
      { hint: `In your SSH configuration for ${hop.address}, set IdentitiesOnly yes and IdentityFile ${keyFile}` },
    );
  };
  const all = [...hops.values()];
  const used = await Promise.all(all.map(usesKey));
  return all.filter((_, index) => used[index]);
}

/** Edits the authorized keys of the user's login on a jump host. @throws BeltError `ssh.command-failed` */
export async function editOnJumpHost(
  context: ClusterContext,
  hop: OwnHost,
  edit: KeyEdit,
  signal: AbortSignal,
): Promise<void> {
  // A host that only forwards may end with 0, and run nothing.
  const script = `${ownEditScript(edit)}echo belt-edited\n`;
  const { stdout, stderr } = await ssh(context, hop, { flags: [], script }, signal);
  if (stdout.includes("belt-edited")) return;
  const said = visibleLine(stderr.trim().split("\n").at(-1) || "it runs no commands");
  const what = edit.how === "add" ? "add the new SSH key to" : "remove the old SSH key from";
  throw new BeltError("ssh.command-failed", `cannot ${what} the jump host ${hop.address}: ${said}`, {
    hint: `Log in to ${hop.address} with a key of your own instead of the cluster's, and remove the cluster's key there. Then run the same command again.`,
  });
}

/** A login of its own: a shared connection would not show which key the host accepts now. */
function ssh(
  { deps }: ClusterContext,
  hop: OwnHost,
  { flags, script }: { readonly flags: readonly string[]; readonly script: string },
  signal: AbortSignal,
): Promise<ProcessResult> {
  const options = [...flags, "-S", "none", ...sshArguments(hop, "strict", deps.clock.answerTimeoutMs)];
  const late = { ms: answerMs, what: `the jump host ${hop.address} did not answer`, code: "ssh.unreachable" } as const;
  return withDeadline(late, deps.clock, signal, (inner) =>
    deps.run(["ssh", ...options, "--", hop.address, "sh"], {
      signal: inner,
      stdin: script,
      env: environmentOf(deps.env),
    }),
  );
}
