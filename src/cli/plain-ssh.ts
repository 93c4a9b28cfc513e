import path from "node:path";
import type { Cluster } from "../api/types.ts";
import { addressFromHere, jumpTo } from "../core/machine-address.ts";
import type { MachineView } from "../core/observe/observed.ts";
import { type SshConfigFiles, type SshConfigHost, sshConfigText } from "../ssh/config.ts";
import { pinnedIds } from "../ssh/known-hosts.ts";
import { mapBounded } from "../util/async/concurrency.ts";
import { BeltError } from "../util/errors.ts";
import type { CliContext } from "./context.ts";

const maxAtOnce = 64;

/** Refuses to point another program at encrypted keys. @throws BeltError `state.locked` */
export async function refuseLocked({ name, keys }: Cluster, program: string, instead: string): Promise<void> {
  if (!(await keys.isLocked())) return;
  throw new BeltError("state.locked", `the keys of ${name} are encrypted, and ${program} cannot read them`, {
    hint: `Use ${instead}, or decrypt the keys: belt keys decrypt`,
  });
}

/** A machine's entry for plain ssh; none if it has no address now. */
export function plainHost({ spec }: Cluster, { name, machine }: MachineView): readonly SshConfigHost[] {
  if (!machine) return [];
  const { port, user, given } = machine;
  const address = given?.hostname ?? addressFromHere(spec.ssh, machine);
  if (address === undefined) return [];
  const jump = given ? given.jump : jumpTo(spec.ssh, machine);
  return [{ names: [name], address, port, user, hostKeyAlias: name, ...(jump === undefined ? {} : { jump }) }];
}

/** The cluster's key and known hosts, by absolute path, for these machines. @throws BeltError `state.locked` if the key is encrypted. */
export async function plainFiles(
  context: CliContext,
  cluster: Cluster,
  views: readonly MachineView[],
): Promise<SshConfigFiles> {
  await refuseLocked(cluster, "OpenSSH", "belt ssh");
  const folder = path.resolve(context.io.cwd, cluster.folder);
  const knownHosts = path.join(folder, "known_hosts");
  const pins = await context.io.host.readText(knownHosts);
  if (pins !== undefined) {
    // OpenSSH cannot verify a machine that somebody else has created. belt's first login does, and pins its key.
    const ids = pinnedIds(pins);
    const doubtful = views.filter(
      ({ machine }) => machine?.state.kind === "running" && !machine.given && !ids.has(machine.id),
    );
    await mapBounded(doubtful, maxAtOnce, ({ name }) => cluster.machines.connect(name, context.signal));
  }
  return { identity: path.join(folder, "keys", "ssh"), knownHosts };
}

/** The ssh_config(5) for these machines. @throws BeltError `state.locked` if the key is encrypted. */
export async function plainConfig(
  context: CliContext,
  cluster: Cluster,
  views: readonly MachineView[],
): Promise<string> {
  const hosts = views.flatMap((view) => plainHost(cluster, view));
  return sshConfigText(hosts, await plainFiles(context, cluster, views));
}
