import { type Finding, warning } from "../../util/finding.ts";

/** Tells hosts from their copies: a virtual machine that was cloned keeps the machine ID of the original. */
export class CopiedHosts {
  readonly #names = new Map<string, string>();

  /** What is wrong with a host whose machine ID another one has that was noted before. */
  note(name: string, machineId: string): Finding | undefined {
    const other = this.#names.get(machineId);
    if (machineId !== "" && other === undefined) this.#names.set(machineId, name);
    if (other === undefined || other === name) return undefined;
    const message = `this host has the same /etc/machine-id as ${other}, as cloned VMs do, so DHCP may give both the same address`;
    const fix =
      "generate a new ID on that host: sudo rm -f /etc/machine-id /var/lib/dbus/machine-id && sudo systemd-machine-id-setup && sudo reboot";
    return warning("host.same-machine-id", name, message, fix);
  }
}
