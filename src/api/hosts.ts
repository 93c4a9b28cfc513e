import type { ClusterSpec, MachineSpec } from "../config/types.ts";
import type { Understood } from "../core/hosts/adopt/gather-hosts.ts";
import type { ListedHost } from "../core/hosts/adopt/host-arguments.ts";
import type { Dependencies } from "../state/dependencies.ts";
import { BeltError } from "../util/errors.ts";
import { compressNames } from "../util/ranges/ranges.ts";
import type { Description, Workspace } from "./workspace.ts";

/** The part of a workspace for existing hosts, loaded at first use. */
export function hostsOn(
  dependencies: () => Promise<Dependencies>,
  specOf: (description: Description) => Promise<ClusterSpec>,
): Pick<Workspace, "probeHosts" | "hostsFile" | "swarmFile"> {
  return {
    probeHosts: async (hosts, { description, jump, hostKeys = "strict" }, signal) => {
      const { probeHosts } = await import("../core/hosts/adopt/probe-hosts.ts");
      const spec = description && (await specOf(description));
      return await probeHosts(hosts, { jump, hostKeys, spec }, await dependencies(), signal);
    },
    hostsFile: async ({ hosts: words = [], input, name, managers, jump }) => {
      const file = { name, managers, jump };
      const [{ parseHostArguments }, { readHosts }, { withNamedRoles }, { hostsFileText }] = await Promise.all([
        import("../core/hosts/adopt/host-arguments.ts"),
        import("../core/hosts/adopt/read-hosts.ts"),
        import("../core/hosts/adopt/host-names.ts"),
        import("../core/hosts/adopt/hosts-file.ts"),
      ]);
      const found =
        input === undefined
          ? undefined
          : readHosts(input.text, { name: input.file, areChosen: file.managers !== undefined });
      const given = found?.hosts ?? parseHostArguments(words);
      const hosts = file.managers === undefined ? withNamedRoles(given) : given;
      const text = hostsFileText({ ...file, hosts, jump: file.jump ?? found?.jump, leftOut: found?.leftOut });
      const { machines } = await checked(text, await dependencies());
      const isByOrder = file.managers === undefined && hosts.every(({ role }) => role === undefined);
      return { text, understood: describeFoundHosts(found && { ...found, hosts }, machines, isByOrder) };
    },
    swarmFile: async (manager, { name, jump }, signal) => {
      const { swarmFileText } = await import("../core/hosts/adopt/swarm-hosts.ts");
      const deps = await dependencies();
      const text = await swarmFileText({ manager: await oneHost(manager), name, jump }, deps, signal);
      await checked(text, deps);
      return text;
    },
  };
}

async function oneHost(word: string): Promise<ListedHost> {
  const { parseHostArguments } = await import("../core/hosts/adopt/host-arguments.ts");
  const [host, ...others] = parseHostArguments([word]);
  if (host && others.length === 0) return host;
  throw new BeltError("usage.invalid", `${word} names several hosts`, { hint: "Name one manager of the swarm." });
}

/** Makes sure that `up` accepts the printed cluster file. @throws BeltError `spec.invalid` */
async function checked(text: string, deps: Dependencies): Promise<ClusterSpec> {
  const { parseText } = await import("../core/load-spec.ts");
  return await parseText({ file: "the new cluster file", text }, [], deps);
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
    return number === 0 ? [] : [`${number} ${role}${number === 1 ? "" : "s"}`];
  });
  const lines = [`Found ${counts.join(" and ")}${jump === undefined ? "" : `, behind the jump host ${jump}`}.`];
  if (leftOut.length > 0) lines.push(`Left out, as not part of the swarm: ${leftOut.join(", ")}.`);
  if (keyFiles.length > 0)
    lines.push(`They log in with ${keyFiles.join(", ")}: load it with ssh-add, or set it in your SSH configuration.`);
  return lines;
}
