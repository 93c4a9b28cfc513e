import type { Cluster } from "../../../api/types.ts";
import type { MachineView } from "../../../core/observe/observed.ts";
import { quotedPath, type SshConfigFiles } from "../../../ssh/config.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { selectMachines } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText } from "../../output.ts";
import { plainConfig, plainFiles, plainHost } from "../../plain-ssh.ts";

/** Prints what plain ssh, scp and rsync need to reach the machines. */
export const sshConfig: CliCommand = {
  usage: "[range...]",
  examples: [
    ["belt ssh-config > ssh.conf && ssh -F ssh.conf node2", "Plain ssh, with the cluster's key and pinned host keys"],
    ["belt ssh-config 'node[1:4]' >> ~/.ssh/config", "For all programs that use ssh"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const views =
      call.args.length > 0
        ? await selectMachines(cluster, call.args, context.signal)
        : (await cluster.observe({ swarm: false }, context.signal)).machines;
    printText(context, await plainConfig(context, cluster, views));
  },
};

/** Prints the cluster for Ansible. */
export const inventory: CliCommand = {
  usage: "",
  details:
    "Prints the groups of the cluster file with their machines, each with its address, user, key and pinned host key. The output is an inventory file for ansible -i (JSON, which is also valid YAML); with --list it is the output of a dynamic inventory script.",
  options: [{ flags: "--list", summary: "Ansible dynamic-inventory output" }],
  examples: [
    ["belt inventory > hosts.json && ansible -i hosts.json workers -m ping", "As a file"],
    ["belt inventory --list", "As a script with one line: exec belt inventory --list"],
  ],
  json: "none",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const { machines } = await cluster.observe({ swarm: false }, context.signal);
    const present = machines.filter(({ machine }) => machine !== undefined);
    const files = await plainFiles(context, cluster, present);
    const vars = new Map(present.map((view) => [view.name, varsOf(cluster, view, files)]));
    const groups = Map.groupBy(present, ({ group }) => group);
    const document = call.flag("--list") ? asProgram(groups, vars) : asFile(groups, vars);
    printText(context, `${JSON.stringify(document, undefined, 2)}\n`);
  },
};

type Vars = ReadonlyMap<string, Readonly<Record<string, unknown>>>;
type Groups = ReadonlyMap<string, readonly MachineView[]>;

/** Source: Ansible's guide, "Developing dynamic inventory", the tuned form with `_meta`. */
function asProgram(groups: Groups, vars: Vars): unknown {
  const lists = [...groups].map(([group, views]) => [group, { hosts: views.map(({ name }) => name) }]);
  return { ...Object.fromEntries(lists), _meta: { hostvars: Object.fromEntries(vars) } };
}

/** Source: Ansible's guide, "How to build your inventory", in YAML. */
function asFile(groups: Groups, vars: Vars): unknown {
  const children = [...groups].map(([group, views]) => {
    const hosts = Object.fromEntries(views.map(({ name }) => [name, vars.get(name)]));
    return [group, { hosts }];
  });
  return { all: { children: Object.fromEntries(children) } };
}

function varsOf(
  cluster: Cluster,
  view: MachineView,
  { identity, knownHosts }: SshConfigFiles,
): Readonly<Record<string, unknown>> {
  const [host] = plainHost(cluster, view);
  const options = [
    `UserKnownHostsFile=${quotedPath(knownHosts)}`,
    `HostKeyAlias=${view.name}`,
    "StrictHostKeyChecking=yes",
    "IdentitiesOnly=yes",
    ...(host?.jump === undefined ? [] : [`ProxyJump=${host.jump}`]),
  ];
  return {
    ansible_host: host?.address ?? null,
    ansible_port: host?.port ?? 22,
    ansible_user: host?.user ?? "root",
    ansible_ssh_private_key_file: identity,
    ansible_ssh_common_args: options.map((option) => `-o ${quoteArgument(option)}`).join(" "),
    belt_private_address: view.machine?.privateAddress ?? null,
    belt_role: view.role ?? null,
  };
}
