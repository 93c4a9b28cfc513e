import { guardChange } from "../../../util/read-only.ts";
import { type ClusterContext, emit } from "../../context.ts";
import type { Session } from "../../sessions.ts";
import { readyScript } from "../inspect/host-script.ts";
import { field, mustRunScript } from "../steps/script.ts";
import { waitReady } from "../steps/wait-ready.ts";
import { aptFunctions, installFailed, runApt } from "./apt.ts";

/** Installs packages of the distribution outside of the bootstrap. @throws BeltError `engine.install`, `host.busy` */
export async function installTools(
  context: Pick<ClusterContext, "deps" | "spec">,
  { machine, connection }: Pick<Session, "connection" | "machine">,
  { title, packages }: { readonly title: string; readonly packages: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  guardChange(`${title} on ${machine.name}`);
  const note = (message: string): void => emit(context, { event: "note", machine: machine.name, message });
  const found = await mustRunScript(connection, { title: "see whether apt is free", text: readyScript }, signal);
  const facts = { cloudInit: field(found, "cloudInit"), aptHolder: field(found, "aptHolder") || undefined };
  await waitReady({ machine, connection, facts, note, clock: context.deps.clock }, signal);
  note(`installing ${packages.join(", ")}`);
  const script = { title, text: installScript, args: packages };
  const result = await runApt({ connection, engineSpec: context.spec.engine }, script, signal);
  if (result.code !== 0) throw installFailed(machine.name, `cannot install ${packages.join(" ")}`, result);
}

const installScript = `${aptFunctions}
repair
install_packages "$@" || { refresh; install_packages "$@"; } || { tail -n 60 "$log"; rm -f "$log"; exit 1; }
rm -f "$log"`;
