import path from "node:path";
import type { ClusterSpec, MachineSpec } from "../config/types.ts";
import { someOf } from "../core/hosts/adopt/account.ts";
import type { Understood } from "../core/hosts/adopt/gather-hosts.ts";
import { parseHostArguments } from "../core/hosts/adopt/host-arguments.ts";
import { withNamedRoles } from "../core/hosts/adopt/host-names.ts";
import { hostsFileText } from "../core/hosts/adopt/hosts-file.ts";
import { parseText } from "../core/load-spec.ts";
import type { Dependencies } from "../state/dependencies.ts";
import { BeltError } from "../util/errors.ts";
import { compressNames } from "../util/ranges/ranges.ts";
import type { HostsFrom, Workspace } from "./workspace.ts";

/** A cluster file for existing hosts, and what was understood. @throws BeltError `usage.invalid`, `spec.invalid` */
export async function hostsFile(
  { hosts: named = [], input: document, machineStore, name, managers, jump }: HostsFrom,
  deps: Dependencies,
): ReturnType<Workspace["hostsFile"]> {
  const input = machineStore === undefined ? document : await storeAsInput(machineStore, deps);
  const found =
    input &&
    (await import("../core/hosts/adopt/read-hosts.ts")).readHosts(input.text, {
      name: input.file,
      areChosen: managers !== undefined,
    });
  const listed = found?.hosts ?? parseHostArguments(named);
  const hosts = managers === undefined ? withNamedRoles(listed) : listed;
  const text = hostsFileText({ name, managers, hosts, jump: jump ?? found?.jump, leftOut: found?.leftOut });
  const { machines } = await checked(text, deps);
  const isByOrder = managers === undefined && hosts.every(({ role }) => role === undefined);
  const chosen = machines.filter(({ role }) => role === "manager").map(({ name }) => name);
  const isAsAsked =
    typeof managers === "object"
      ? compressNames(managers) === compressNames(chosen)
      : (managers ?? chosen.length) === chosen.length;
  const overruled = `The managers are ${compressNames(chosen)}: --managers counts only for hosts without a role. Change the roles in the file.`;
  return { text, understood: [...describeFoundHosts(found, machines, isByOrder), ...(isAsAsked ? [] : [overruled])] };
}

async function storeAsInput(folder: string, { cwd }: Dependencies): Promise<HostsFrom["input"]> {
  const { readMachineStore } = await import("../core/hosts/adopt/machine-store.ts");
  return { text: await readMachineStore(path.resolve(cwd, folder), folder), file: folder };
}

/** A cluster file for the swarm that a host manages. @throws BeltError `usage.invalid`, `spec.invalid` */
export async function swarmFile(
  host: string,
  { name, jump }: Pick<HostsFrom, "name" | "jump">,
  deps: Dependencies,
  signal: AbortSignal,
): Promise<string> {
  const [manager, ...others] = parseHostArguments([host]);
  if (!manager || others.length > 0)
    throw new BeltError("usage.invalid", `${host} names several hosts`, {
      reason: "ambiguous",
      hint: "Name one manager of the swarm.",
    });
  const { swarmFileText } = await import("../core/hosts/adopt/swarm-hosts.ts");
  const text = await swarmFileText({ manager, name, jump }, deps, signal);
  await checked(text, deps);
  return text;
}

/** Makes sure that `up` accepts the printed cluster file. */
function checked(text: string, deps: Dependencies): Promise<ClusterSpec> {
  return parseText({ file: "the new cluster file", text }, [], deps);
}

/**
 * What `belt init` found in a document, and what is risky about the machines of the new cluster file, one sentence a line. `found` is
 * absent if the user named the hosts. `isByOrder` says that the first hosts became managers because nothing named any.
 */
function describeFoundHosts(
  found: Understood | undefined,
  machines: readonly MachineSpec[],
  isByOrder: boolean,
): readonly string[] {
  const managers = machines.filter(({ role }) => role === "manager").map(({ name }) => name);
  const chosen = `Managers, by the order of the hosts: ${compressNames(managers)}. To choose others: --managers NAMES`;
  const risk = `${managers.length} managers tolerate no more failures than ${managers.length - 1}: change one role in the file.`;
  return [
    ...(found ? describe(found, machines) : []),
    ...(isByOrder && machines.length > 1 ? [chosen] : []),
    ...severalSwarms(found?.swarms ?? [], managers.length),
    ...(managers.length % 2 === 0 ? [risk] : []),
  ];
}

/** Docker recommends no more managers than this. */
const mostManagers = 7;

function severalSwarms(swarms: readonly string[], managers: number): readonly string[] {
  const way =
    "A cluster file is for one swarm: give belt init only the hosts of one, or remove the others from the file.";
  if (swarms.length > 1)
    return [`Warning: these ${managers} managers seem to belong to ${swarms.length} swarms: ${someOf(swarms)}. ${way}`];
  return managers > mostManagers
    ? [
        `Warning: ${managers} managers are more than the ${mostManagers} that a swarm should have. Are these several swarms? ${way}`,
      ]
    : [];
}

function describe(
  { jump, leftOut, unused, keyFiles, ownKeys }: Understood,
  machines: readonly MachineSpec[],
): readonly string[] {
  const counts = (["manager", "worker"] as const).flatMap((role) => {
    const number = machines.filter((one) => one.role === role).length;
    return number === 0 ? [] : [`${number} ${role}${number === 1 ? "" : "s"}`];
  });
  const lines = [`Found ${counts.join(" and ")}${jump === undefined ? "" : `, behind the jump host ${jump}`}.`];
  if (leftOut.length > 0) lines.push(`Left out, as not part of the swarm: ${someOf(leftOut)}.`);
  if (unused.length > 0) lines.push(`Columns and variables left out: ${someOf(unused)}.`);
  // An agent would offer every key to every host, and sshd hangs up after six.
  if (new Set(ownKeys.values()).size > 1)
    lines.push(
      "The hosts have their own keys, which a cluster file cannot name. Add this to the top of ~/.ssh/config:",
      ...[...ownKeys].flatMap(([address, file]) => [
        `Host ${address}`,
        `  IdentityFile ${JSON.stringify(file)}`,
        "  IdentitiesOnly yes",
      ]),
    );
  else if (keyFiles.length > 0)
    lines.push(`They log in with ${keyFiles.join(", ")}: load it with ssh-add, or set it in your SSH configuration.`);
  return lines;
}
