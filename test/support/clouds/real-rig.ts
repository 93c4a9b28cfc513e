import { type Outside, outside } from "../outside.ts";
import { type BeltBeside, type CloudFile, openBeltBeside } from "./belt-beside.ts";
import type { CloudAddresses } from "./hosts.ts";
import { type LocalHosts, openLocalHosts } from "./local-hosts.ts";

/** A fake cloud with real machines behind its own, and belt as a process in a folder of its own that takes it for the real one. */
export interface RealRig<Cloud> extends BeltBeside {
  readonly cloud: Cloud;
  readonly hosts: LocalHosts;
  readonly file: CloudFile;
  /** The addresses of a machine that the cloud has now. */
  addressesOf(name: string): CloudAddresses | undefined;
  /** The machine behind one of the cloud's, from outside. */
  machine(name: string): Outside;
}

/** What a test says about a rig, whatever the cloud. */
export interface RealRigOptions {
  /** The cluster's name. */
  readonly name: string;
  /** The cluster file, from its groups on. */
  readonly text: string;
  /** More lines of the provider's block. */
  readonly block?: readonly string[];
  /** The way from this host to the machines: to private addresses only, as over a VPN, or to public ones only. */
  readonly reach?: "private" | undefined;
  /** More variables of belt's environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** What stands behind the machines, if not only local ones. */
  readonly hosts?: LocalHosts;
}

/** A cloud that was started, and belt's way to it. */
interface Started<Cloud> {
  readonly cloud: Cloud;
  readonly file: CloudFile;
  readonly variables: Readonly<Record<string, string>>;
  /** The cloud's id of a machine that it has now. */
  readonly idOf: (name: string) => string | number | undefined;
}

/**
 * Opens the rig; nothing is made before the first command. Real time passes. Disposing removes every machine, whatever became of it.
 *
 * @param way with `reach: private`, the cluster file says so, too.
 * @param start starts the cloud with these machines behind its own; the cloud disposes of them.
 */
export async function openRealRig<Cloud extends AsyncDisposable>(
  { reach, hosts: given }: Pick<RealRigOptions, "hosts" | "reach">,
  start: (hosts: LocalHosts) => Promise<Started<Cloud>>,
): Promise<RealRig<Cloud>> {
  const hosts = given ?? (await openLocalHosts(reach));
  const { cloud, file, variables, idOf } = await start(hosts);
  const text = `${reach ? `ssh: { reach: ${reach} }\n` : ""}${file.text}`;
  const beside = await openBeltBeside({ ...file, text }, variables);
  return {
    ...beside,
    cloud,
    hosts,
    file,
    addressesOf: (name) => hosts.addresses(String(idOf(name))),
    machine: (name) => {
      const machine = hosts.machine(String(idOf(name)));
      if (!machine) throw new Error(`there is no machine behind ${name}`);
      return outside({ id: machine.id, name });
    },
    [Symbol.asyncDispose]: async () => {
      await beside[Symbol.asyncDispose]();
      await cloud[Symbol.asyncDispose]();
    },
  };
}
