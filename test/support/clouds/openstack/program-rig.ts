import { keyIn, paperMachines } from "../paper-machines.ts";
import { openProgramBeside, type ProgramBeside } from "../program-beside.ts";
import { type FakeOpenStack, type OpenStackFakeOptions, startOpenStack } from "./fake-openstack.ts";
import type { Port, Project } from "./state.ts";

/** The whole program in this process, on virtual time, and an OpenStack with nothing behind its servers. */
export type ProgramRig = ProgramBeside<FakeOpenStack>;

/** What a test says about the rig: the cluster file from the provider's block on, and the project. */
export interface ProgramRigOptions extends Omit<OpenStackFakeOptions, "clock" | "hosts"> {
  /** Gets a block with an image unless it has one. */
  readonly text: string;
  /** Is told the title and arguments of each script that a machine gets. */
  readonly onScript?: (line: string) => void;
}

/** Opens the rig with a cluster `shop`. */
export async function openProgramRig({ text, onScript, ...project }: ProgramRigOptions): Promise<ProgramRig> {
  const block = /^openstack:/m.test(text) ? "" : "openstack: { image: debian-13 }\n";
  return await openProgramBeside(async (clock) => {
    const cloud = await startOpenStack({ clock, ...project });
    const connect = paperMachines(
      keyIn(() => cloud.project.userData),
      (address) => serverAt(cloud.project, address),
      onScript,
    );
    return { cloud, provider: "openstack", text: `${block}${text}`, env: cloud.env, connect };
  });
}

/** Behind a router, a server is reached at its floating address only. */
function serverAt({ items }: Project, address: string): string | undefined {
  const floating = [...items.floatingip.values()].find((one) => one.floating_ip_address === address);
  const isDirect = (port: Port) =>
    items.network.get(port.network_id)?.shared && port.fixed_ips[0]?.ip_address === address;
  return [...items.port.values()].find((port) => port.id === floating?.port_id || isDirect(port))?.device_id;
}
