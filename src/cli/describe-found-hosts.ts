import type { Understood } from "../cluster/hosts/given/gather-hosts.ts";
import type { MachineSpec } from "../cluster/spec/types.ts";
import { compressNames } from "../util/ranges.ts";
import { count } from "./units.ts";

/**
 * What `belt init` found in a document, and what is risky about the machines of the new cluster file, one sentence a line. `found` is
 * absent if the user named the hosts. `isByOrder` says that the first hosts became managers because nothing named any.
 */
export function describeFoundHosts(
  found: Understood | undefined,
  machines: readonly MachineSpec[],
  isByOrder: boolean,
): readonly string[] {
  const managers = machines.filter(({ role }) => role === "manager").map(({ name }) => name);
  const chosen = `Managers, by the order of the hosts: ${compressNames(managers)}. To choose others: --managers NAMES`;
  const risk = `${managers.length} managers survive no more failures than ${managers.length - 1}: change one role in the file.`;
  return [
    ...(found ? describe(found, machines) : []),
    ...(isByOrder && machines.length > 1 ? [chosen] : []),
    ...(managers.length % 2 === 0 ? [risk] : []),
  ];
}

function describe({ jump, leftOut, keyFiles }: Understood, machines: readonly MachineSpec[]): readonly string[] {
  const counts = (["manager", "worker"] as const).flatMap((role) => {
    const number = machines.filter((one) => one.role === role).length;
    return number === 0 ? [] : [count(number, role)];
  });
  const lines = [`Found ${counts.join(" and ")}${jump === undefined ? "" : `, behind the jump host ${jump}`}.`];
  if (leftOut.length > 0) lines.push(`Left out, as not part of the swarm: ${leftOut.join(", ")}.`);
  if (keyFiles.length > 0)
    lines.push(`They log in with ${keyFiles.join(", ")}: load it with ssh-add, or set it in your SSH configuration.`);
  return lines;
}
