import type { CliCommand } from "./command.ts";

/** One command: what the user types after `belt`, a one-sentence summary, and how to load the rest. */
export interface Entry {
  /** One word, or two for the commands of a family such as `cluster new`. */
  readonly name: string;
  readonly summary: string;
  /** Its heading in `belt --help`. */
  readonly heading: Heading;
  readonly load: () => Promise<CliCommand>;
}

/** The headings of `belt --help`, in their order. */
export const headings = ["Clusters", "Machines", "Work on machines", "Services", "Swarm", "Help and upkeep"] as const;
export type Heading = (typeof headings)[number];

/** The words that group a family of commands, with their summaries for `belt --help`. */
export const families: Readonly<Record<string, { readonly summary: string; readonly heading: Heading }>> = {
  cluster: { summary: "Create, list and change clusters", heading: "Clusters" },
  swarm: { summary: "Create, change and inspect the swarm", heading: "Swarm" },
  stack: { summary: "Deploy, compare and roll back stacks", heading: "Swarm" },
  upgrade: { summary: "Upgrade machines one after another", heading: "Machines" },
  rollout: { summary: "Show, pause, resume or undo an upgrade of many machines", heading: "Machines" },
  image: { summary: "Manage base images of the local provider", heading: "Machines" },
  provider: { summary: "List the providers of machines", heading: "Help and upkeep" },
  access: { summary: "Give operators their own key and certificate", heading: "Clusters" },
  keys: { summary: "Encrypt the cluster's private keys on this disk", heading: "Clusters" },
  lock: { summary: "Show or break the cluster's lock", heading: "Help and upkeep" },
  template: { summary: "Show the templates of cluster files", heading: "Help and upkeep" },
};

/** Every command of belt, in the order of the help. A command is one file and one line here. */
// biome-ignore format: a table, one command per line
export const program: readonly Entry[] = [
  { name: "up", heading: "Clusters", summary: "Create or update a cluster from its file", load: async () => (await import("./commands/cluster/up.ts")).up },
  { name: "init", heading: "Clusters", summary: "Print a cluster file for existing hosts", load: async () => (await import("./commands/cluster/init.ts")).init },
  { name: "plan", heading: "Clusters", summary: "Show what belt up would do, and why", load: async () => (await import("./commands/cluster/plan.ts")).plan },
  { name: "down", heading: "Clusters", summary: "Remove everything that up created", load: async () => (await import("./commands/cluster/down.ts")).down },
  { name: "recover", heading: "Clusters", summary: "Recover a swarm that has lost managers", load: async () => (await import("./commands/backup/recover.ts")).recover },
  { name: "use", heading: "Clusters", summary: "Show or select the cluster that commands act on", load: async () => (await import("./commands/cluster/clusters.ts")).use },
  { name: "cluster new", heading: "Clusters", summary: "Create a cluster on a provider", load: async () => (await import("./commands/cluster/clusters.ts")).clusterNew },
  { name: "cluster ls", heading: "Clusters", summary: "List the clusters", load: async () => (await import("./commands/cluster/clusters.ts")).clusterLs },
  { name: "cluster update", heading: "Clusters", summary: "Change settings in the cluster's file", load: async () => (await import("./commands/cluster/update.ts")).clusterUpdate },
  { name: "cluster config", heading: "Clusters", summary: "Print the cluster's file", load: async () => (await import("./commands/cluster/clusters.ts")).clusterConfig },
  { name: "export", heading: "Clusters", summary: "Export a cluster to one encrypted file, for another operator", load: async () => (await import("./commands/access/share.ts")).exportCommand },
  { name: "import", heading: "Clusters", summary: "Import an exported cluster", load: async () => (await import("./commands/access/share.ts")).importCommand },
  { name: "backup", heading: "Clusters", summary: "Back up a cluster and the state of its swarm", load: async () => (await import("./commands/backup/backup.ts")).backup },
  { name: "backup ls", heading: "Clusters", summary: "List backups", load: async () => (await import("./commands/backup/backup.ts")).backupLs },
  { name: "backup verify", heading: "Clusters", summary: "Check that a backup opens and is complete", load: async () => (await import("./commands/backup/backup.ts")).backupVerify },
  { name: "backup prune", heading: "Clusters", summary: "Remove old backups", load: async () => (await import("./commands/backup/backup.ts")).backupPrune },
  { name: "backup timer", heading: "Clusters", summary: "Print a systemd timer that makes backups", load: async () => (await import("./commands/backup/timer.ts")).backupTimer },
  { name: "restore", heading: "Clusters", summary: "Restore a cluster from a backup after all managers were lost", load: async () => (await import("./commands/backup/restore.ts")).restore },
  { name: "access add", heading: "Clusters", summary: "Give an operator their own key and certificate", load: async () => (await import("./commands/access/access.ts")).accessAdd },
  { name: "access ls", heading: "Clusters", summary: "List the operators who have their own access", load: async () => (await import("./commands/access/access.ts")).accessLs },
  { name: "access rm", heading: "Clusters", summary: "Remove an operator's key from all machines", load: async () => (await import("./commands/access/access.ts")).accessRm },
  { name: "keys encrypt", heading: "Clusters", summary: "Encrypt the cluster's private keys on this disk", load: async () => (await import("./commands/access/keys.ts")).keysEncrypt },
  { name: "keys decrypt", heading: "Clusters", summary: "Decrypt the cluster's private keys on this disk", load: async () => (await import("./commands/access/keys.ts")).keysDecrypt },
  { name: "keys unlock", heading: "Clusters", summary: "Unlock encrypted keys for this shell", load: async () => (await import("./commands/access/keys.ts")).keysUnlock },
  { name: "watch", heading: "Clusters", summary: "Heal and scale the cluster and send alerts, until interrupted", load: async () => (await import("./commands/watch/watch.ts")).watch },
  { name: "watch status", heading: "Clusters", summary: "Show the watchers, their repairs and their alerts", load: async () => (await import("./commands/watch/watch.ts")).watchStatus },
  { name: "watch pause", heading: "Clusters", summary: "Keep the watchers from repairing", load: async () => (await import("./commands/watch/watch.ts")).watchPause },
  { name: "watch resume", heading: "Clusters", summary: "Let the watchers repair again", load: async () => (await import("./commands/watch/watch.ts")).watchResume },
  { name: "watch install", heading: "Clusters", summary: "Run the watcher on machines of the cluster", load: async () => (await import("./commands/watch/install.ts")).watchInstall },
  { name: "watch uninstall", heading: "Clusters", summary: "Remove the watcher and its credentials from machines", load: async () => (await import("./commands/watch/install.ts")).watchUninstall },
  { name: "watch unit", heading: "Clusters", summary: "Print a systemd unit that runs the watcher on this host", load: async () => (await import("./commands/watch/install.ts")).watchUnit },
  { name: "scale", heading: "Clusters", summary: "Grow or shrink groups of machines", load: async () => (await import("./commands/cluster/scale.ts")).scale },
  { name: "create", heading: "Machines", summary: "Create machines with engine and certificates", load: async () => (await import("./commands/machines/create.ts")).create },
  { name: "bootstrap", heading: "Machines", summary: "Install or repair the engine and certificates", load: async () => (await import("./commands/machines/create.ts")).bootstrap },
  { name: "adopt", heading: "Machines", summary: "Show what adopting existing hosts would change", load: async () => (await import("./commands/cluster/adopt.ts")).adopt },
  { name: "release", heading: "Machines", summary: "Release existing hosts: undo what beltkit did on them", load: async () => (await import("./commands/machines/remove.ts")).release },
  { name: "rm", heading: "Machines", summary: "Remove machines; they leave the swarm first", load: async () => (await import("./commands/machines/remove.ts")).rm },
  { name: "start", heading: "Machines", summary: "Power machines on", load: async () => (await import("./commands/machines/power.ts")).start },
  { name: "stop", heading: "Machines", summary: "Power machines off", load: async () => (await import("./commands/machines/power.ts")).stop },
  { name: "restart", heading: "Machines", summary: "Reboot machines", load: async () => (await import("./commands/machines/power.ts")).restart },
  { name: "resize", heading: "Machines", summary: "Change the size of machines", load: async () => (await import("./commands/machines/power.ts")).resize },
  { name: "upgrade engine", heading: "Machines", summary: "Upgrade Docker Engine on machines one after another", load: async () => (await import("./commands/rollout/upgrade.ts")).upgradeEngine },
  { name: "upgrade hosts", heading: "Machines", summary: "Upgrade the packages of machines one after another", load: async () => (await import("./commands/rollout/upgrade.ts")).upgradeHosts },
  { name: "rollout status", heading: "Machines", summary: "Show how far the last rollout got, and why it stopped", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutStatus },
  { name: "rollout pause", heading: "Machines", summary: "Stop a rollout after the current machine", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutPause },
  { name: "rollout resume", heading: "Machines", summary: "Resume a stopped rollout, with the same options", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutResume },
  { name: "rollout undo", heading: "Machines", summary: "Return engines to what they were before the last upgrade", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutUndo },
  { name: "evacuate", heading: "Machines", summary: "Drain nodes; their tasks start elsewhere first", load: async () => (await import("./commands/swarm/evacuate.ts")).evacuate },
  { name: "ls", heading: "Machines", summary: "List machines", load: async () => (await import("./commands/machines/show.ts")).ls },
  { name: "ip", heading: "Machines", summary: "Print the addresses of machines", load: async () => (await import("./commands/machines/show.ts")).ip },
  { name: "inspect", heading: "Machines", summary: "Print everything known about machines, as JSON", load: async () => (await import("./commands/cluster/inspect.ts")).inspect },
  { name: "status", heading: "Machines", summary: "Count machines and nodes by status, or wait for a count", load: async () => (await import("./commands/cluster/status.ts")).status },
  { name: "console", heading: "Machines", summary: "Print a machine's console log", load: async () => (await import("./commands/machines/show.ts")).consoleLog },
  { name: "image ls", heading: "Machines", summary: "List base images", load: async () => (await import("./commands/tools/image.ts")).imageLs },
  { name: "image bake", heading: "Machines", summary: "Build a base image now", load: async () => (await import("./commands/tools/image.ts")).imageBake },
  { name: "image rm", heading: "Machines", summary: "Remove base images", load: async () => (await import("./commands/tools/image.ts")).imageRm },
  { name: "ssh", heading: "Work on machines", summary: "Open a shell on a machine, or run a command on many", load: async () => (await import("./commands/remote/ssh.ts")).ssh },
  { name: "scp", heading: "Work on machines", summary: "Copy files to and from machines", load: async () => (await import("./commands/remote/scp.ts")).scp },
  { name: "ssh-config", heading: "Work on machines", summary: "Print a configuration for OpenSSH", load: async () => (await import("./commands/remote/configs.ts")).sshConfig },
  { name: "docker", heading: "Work on machines", summary: "Run docker on the active node, or on each machine of --host", load: async () => (await import("./commands/remote/docker.ts")).docker },
  { name: "active", heading: "Work on machines", summary: "Show or select the node that docker and env talk to", load: async () => (await import("./commands/remote/endpoint.ts")).active },
  { name: "env", heading: "Work on machines", summary: "Print the variables for the plain docker command", load: async () => (await import("./commands/remote/endpoint.ts")).env },
  { name: "context", heading: "Work on machines", summary: "Create a docker context for the cluster", load: async () => (await import("./commands/remote/endpoint.ts")).dockerContext },
  { name: "inventory", heading: "Work on machines", summary: "Print the cluster for Ansible", load: async () => (await import("./commands/remote/configs.ts")).inventory },
  { name: "ps", heading: "Services", summary: "List tasks, and why they wait or have failed", load: async () => (await import("./commands/tasks/ps.ts")).ps },
  { name: "logs", heading: "Services", summary: "Print or follow the logs of tasks, merged by time", load: async () => (await import("./commands/tasks/logs.ts")).logs },
  { name: "stats", heading: "Services", summary: "Show what tasks use: processor, memory, network, disk", load: async () => (await import("./commands/tasks/ps.ts")).stats },
  { name: "exec", heading: "Services", summary: "Open a shell or run a command in a task", load: async () => (await import("./commands/tasks/exec.ts")).exec },
  { name: "cp", heading: "Services", summary: "Copy files to and from a task", load: async () => (await import("./commands/tasks/cp.ts")).cp },
  { name: "run", heading: "Services", summary: "Run a command in a new task of a service", load: async () => (await import("./commands/tasks/exec.ts")).run },
  { name: "swarm init", heading: "Swarm", summary: "Create a swarm with its first manager", load: async () => (await import("./commands/swarm/nodes.ts")).swarmInit },
  { name: "swarm join", heading: "Swarm", summary: "Join machines to a leader's swarm", load: async () => (await import("./commands/swarm/nodes.ts")).swarmJoin },
  { name: "swarm status", heading: "Swarm", summary: "List the nodes as a manager sees them", load: async () => (await import("./commands/swarm/status.ts")).swarmStatus },
  { name: "swarm tokens", heading: "Swarm", summary: "Print or replace the join tokens", load: async () => (await import("./commands/swarm/status.ts")).swarmTokens },
  { name: "swarm unlock", heading: "Swarm", summary: "Unlock managers that were restarted", load: async () => (await import("./commands/swarm/unlock.ts")).swarmUnlock },
  { name: "swarm unlock-key", heading: "Swarm", summary: "Print or replace the unlock key", load: async () => (await import("./commands/swarm/unlock.ts")).swarmUnlockKey },
  { name: "swarm promote", heading: "Swarm", summary: "Promote workers to managers", load: async () => (await import("./commands/swarm/nodes.ts")).swarmPromote },
  { name: "swarm demote", heading: "Swarm", summary: "Demote managers to workers, under the quorum guard", load: async () => (await import("./commands/swarm/nodes.ts")).swarmDemote },
  { name: "swarm drain", heading: "Swarm", summary: "Move all tasks away from nodes", load: async () => (await import("./commands/swarm/nodes.ts")).swarmDrain },
  { name: "swarm activate", heading: "Swarm", summary: "Let nodes run tasks again", load: async () => (await import("./commands/swarm/nodes.ts")).swarmActivate },
  { name: "swarm label", heading: "Swarm", summary: "Set or remove node labels", load: async () => (await import("./commands/swarm/nodes.ts")).swarmLabel },
  { name: "swarm leave", heading: "Swarm", summary: "Remove nodes from the swarm; the machines stay", load: async () => (await import("./commands/swarm/nodes.ts")).swarmLeave },
  { name: "push", heading: "Swarm", summary: "Send images to the nodes, without a registry", load: async () => (await import("./commands/swarm/push.ts")).push },
  { name: "prune", heading: "Swarm", summary: "Free disk space: remove unused images and stopped containers", load: async () => (await import("./commands/swarm/prune.ts")).prune },
  { name: "stack deploy", heading: "Swarm", summary: "Deploy a stack, and wait until it runs", load: async () => (await import("./commands/stacks/stacks.ts")).stackDeploy },
  { name: "stack diff", heading: "Swarm", summary: "Show what a deploy would change", load: async () => (await import("./commands/stacks/stacks.ts")).stackDiff },
  { name: "stack ls", heading: "Swarm", summary: "List the stacks, or the revisions of one", load: async () => (await import("./commands/stacks/stacks.ts")).stackLs },
  { name: "stack rollback", heading: "Swarm", summary: "Return a stack to its last revision", load: async () => (await import("./commands/stacks/stacks.ts")).stackRollback },
  { name: "stack rm", heading: "Swarm", summary: "Remove a stack; its volumes stay", load: async () => (await import("./commands/stacks/stacks.ts")).stackRm },
  { name: "stack template", heading: "Swarm", summary: "Print a stack file to start from", load: async () => (await import("./commands/stacks/template.ts")).stackTemplate },
  { name: "rebalance", heading: "Swarm", summary: "Spread tasks evenly over the nodes", load: async () => (await import("./commands/swarm/services.ts")).rebalance },
  { name: "rollback", heading: "Swarm", summary: "Undo the last update of a service", load: async () => (await import("./commands/swarm/services.ts")).rollback },
  { name: "provider ls", heading: "Help and upkeep", summary: "List the providers, including third-party ones", load: async () => (await import("./commands/tools/provider.ts")).providerLs },
  { name: "template ls", heading: "Help and upkeep", summary: "List the built-in templates", load: async () => (await import("./commands/tools/template.ts")).templateLs },
  { name: "template show", heading: "Help and upkeep", summary: "Print a built-in template", load: async () => (await import("./commands/tools/template.ts")).templateShow },
  { name: "explain", heading: "Help and upkeep", summary: "Explain a key of the cluster file, or an error code", load: async () => (await import("./commands/tools/explain.ts")).explain },
  { name: "schema", heading: "Help and upkeep", summary: "Print the JSON Schema of the cluster file", load: async () => (await import("./commands/tools/template.ts")).schema },
  { name: "policy", heading: "Help and upkeep", summary: "Print the minimum permissions that a provider's credentials need", load: async () => (await import("./commands/tools/provider.ts")).policy },
  { name: "doctor", heading: "Help and upkeep", summary: "Check what this host supports", load: async () => (await import("./commands/tools/doctor.ts")).doctor },
  { name: "report", heading: "Help and upkeep", summary: "Write an HTML page about a run: failures, timeline, slowest path", load: async () => (await import("./commands/tools/report.ts")).report },
  { name: "lock show", heading: "Help and upkeep", summary: "Show who is changing the cluster", load: async () => (await import("./commands/cluster/lock.ts")).lockShow },
  { name: "lock break", heading: "Help and upkeep", summary: "Break the lock, whoever holds it", load: async () => (await import("./commands/cluster/lock.ts")).lockBreak },
  { name: "refresh", heading: "Help and upkeep", summary: "Rebuild the journal from what exists, and list what does not match", load: async () => (await import("./commands/cluster/refresh.ts")).refresh },
  { name: "completion", heading: "Help and upkeep", summary: "Print the completion script for bash, zsh or fish", load: async () => (await import("./commands/tools/completion.ts")).completion },
  { name: "version", heading: "Help and upkeep", summary: "Print the version", load: async () => (await import("./commands/tools/version.ts")).version },
];

/** What the first words of a command line mean: a command and the words after it, only a family, or nothing known. */
export type Match =
  | { readonly kind: "command"; readonly entry: Entry; readonly rest: readonly string[] }
  | { readonly kind: "family"; readonly family: string; readonly rest: readonly string[] }
  | { readonly kind: "unknown"; readonly word: string; readonly known: readonly string[] };

/** Finds the command at the start of `args`. */
export function findCommand(args: readonly string[]): Match {
  const [first = "", second] = args;
  const nested = program.find((entry) => entry.name === `${first} ${second}`);
  if (nested) return { kind: "command", entry: nested, rest: args.slice(2) };
  const direct = program.find((entry) => entry.name === first);
  if (direct) return { kind: "command", entry: direct, rest: args.slice(1) };
  if (!Object.hasOwn(families, first)) return { kind: "unknown", word: first, known: topCommands() };
  if (second === undefined || second.startsWith("-")) return { kind: "family", family: first, rest: args.slice(1) };
  const known = membersOf(first).map((entry) => entry.name);
  return { kind: "unknown", word: `${first} ${second}`, known };
}

/** The words that may follow `belt`, in the order of the help. */
export function topCommands(): readonly string[] {
  return [...new Set(program.map((entry) => entry.name.split(" ")[0] ?? ""))];
}

/** The commands of a family. */
export function membersOf(family: string): readonly Entry[] {
  return program.filter((entry) => entry.name.startsWith(`${family} `));
}
