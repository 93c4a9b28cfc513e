import type { CliCommand } from "./command.ts";

/** One command: what the user types after `belt`, what the command is for, and how to load it. */
export interface Entry {
  /** One word, or two for the commands of a family such as `cluster new`. */
  readonly name: string;
  readonly summary: string;
  /** Its heading in `belt help --all`. */
  readonly heading: Heading;
  readonly load: () => Promise<CliCommand>;
}

/** The headings of `belt help --all` and of the reference, in their order. */
export const headings = [
  "Clusters",
  "Services",
  "Volumes",
  "Machines",
  "Work on machines",
  "Swarm nodes",
  "Health and repair",
  "Backups",
  "Operators and keys",
  "By hand, instead of belt up",
  "Help",
] as const;
export type Heading = (typeof headings)[number];

/** The commands of a normal week, which `belt --help` shows. */
export const everyday: readonly string[] = [
  "plan",
  "up",
  "status",
  "ui",
  "doctor",
  "scale",
  "stack deploy",
  "ps",
  "logs",
  "docker",
  "ssh",
  "backup",
  "down",
];

/** The words that begin a family of commands, each with its line in `belt --help`. */
export const families: Readonly<Record<string, string>> = {
  stack: "Deploy, compare and roll back stacks of services",
  service: "Restart or scale services, and wait until they run",
  volume: "List, move, back up and restore the data in volumes",
  swarm: "List, drain, label, promote and join the swarm's nodes",
  upgrade: "Upgrade Docker Engine or the hosts, one machine at a time",
  rollout: "Show, pause, resume or undo such an upgrade",
  watch: "Repair and scale the cluster automatically, and send alerts",
  cluster: "List clusters, create an empty one, or change settings",
  access: "Give other operators access to the cluster, or end it",
  keys: "Show the age of the keys, or encrypt them; see also rotate",
  lock: "See who is changing the cluster, or break their lock",
  template: "List and print ready-made cluster files",
  provider: "List the providers that can create machines",
  disk: "List and delete the data disks of machines",
  image: "Manage the base images of machines on this computer",
};

/** Every command of belt, in the order of the help. A command is one file and one line here. */
// biome-ignore format: a table, one command per line
export const program: readonly Entry[] = [
  { name: "up", heading: "Clusters", summary: "Create a cluster, or make it match its cluster file", load: async () => (await import("./commands/cluster/up.ts")).up },
  { name: "init", heading: "Clusters", summary: "Print a cluster file for existing hosts", load: async () => (await import("./commands/cluster/init.ts")).init },
  { name: "plan", heading: "Clusters", summary: "Show what belt up would change, and why", load: async () => (await import("./commands/cluster/plan.ts")).plan },
  { name: "down", heading: "Clusters", summary: "Destroy a cluster with all its machines", load: async () => (await import("./commands/cluster/down.ts")).down },
  { name: "recover", heading: "Backups", summary: "Bring back a swarm that has lost managers or its quorum", load: async () => (await import("./commands/backup/recover.ts")).recover },
  { name: "use", heading: "Clusters", summary: "Show or select the cluster that commands act on", load: async () => (await import("./commands/cluster/clusters.ts")).use },
  { name: "cluster new", heading: "By hand, instead of belt up", summary: "Create an empty cluster, to add machines by hand", load: async () => (await import("./commands/cluster/clusters.ts")).clusterNew },
  { name: "cluster ls", heading: "Clusters", summary: "List the clusters", load: async () => (await import("./commands/cluster/clusters.ts")).clusterLs },
  { name: "cluster update", heading: "Clusters", summary: "Change settings in the cluster file, and apply them", load: async () => (await import("./commands/cluster/update.ts")).clusterUpdate },
  { name: "cluster config", heading: "Clusters", summary: "Print the cluster file", load: async () => (await import("./commands/cluster/clusters.ts")).clusterConfig },
  { name: "export", heading: "Operators and keys", summary: "Export a cluster to one encrypted file, for another operator", load: async () => (await import("./commands/access/share.ts")).exportCommand },
  { name: "import", heading: "Operators and keys", summary: "Import an exported cluster", load: async () => (await import("./commands/access/share.ts")).importCommand },
  { name: "backup", heading: "Backups", summary: "Back up the swarm's state and keys (not volumes)", load: async () => (await import("./commands/backup/backup.ts")).backup },
  { name: "backup ls", heading: "Backups", summary: "List backups", load: async () => (await import("./commands/backup/backup.ts")).backupLs },
  { name: "backup verify", heading: "Backups", summary: "Check that a backup can be restored", load: async () => (await import("./commands/backup/backup.ts")).backupVerify },
  { name: "backup prune", heading: "Backups", summary: "Remove old backups", load: async () => (await import("./commands/backup/backup.ts")).backupPrune },
  { name: "backup timer", heading: "Backups", summary: "Print a systemd timer that makes backups", load: async () => (await import("./commands/backup/timer.ts")).backupTimer },
  { name: "restore", heading: "Backups", summary: "Restore a cluster from a backup after all managers were lost", load: async () => (await import("./commands/backup/restore.ts")).restore },
  { name: "access add", heading: "Operators and keys", summary: "Give an operator their own key and certificate", load: async () => (await import("./commands/access/access.ts")).accessAdd },
  { name: "access ls", heading: "Operators and keys", summary: "List the operators who have their own access", load: async () => (await import("./commands/access/access.ts")).accessLs },
  { name: "access rm", heading: "Operators and keys", summary: "Remove an operator's key from all machines", load: async () => (await import("./commands/access/access.ts")).accessRm },
  { name: "rotate", heading: "Operators and keys", summary: "Replace the SSH key, the CAs, the join tokens or the unlock key", load: async () => (await import("./commands/access/rotate.ts")).rotate },
  { name: "keys", heading: "Operators and keys", summary: "Show the age and the last rotation of each key", load: async () => (await import("./commands/access/keys.ts")).keys },
  { name: "keys encrypt", heading: "Operators and keys", summary: "Encrypt the cluster's private keys on this disk", load: async () => (await import("./commands/access/keys.ts")).keysEncrypt },
  { name: "keys decrypt", heading: "Operators and keys", summary: "Decrypt the cluster's private keys on this disk", load: async () => (await import("./commands/access/keys.ts")).keysDecrypt },
  { name: "keys unlock", heading: "Operators and keys", summary: "Unlock encrypted keys for this shell", load: async () => (await import("./commands/access/keys.ts")).keysUnlock },
  { name: "watch", heading: "Health and repair", summary: "Repair and scale the cluster and send alerts, until Ctrl-C", load: async () => (await import("./commands/watch/watch.ts")).watch },
  { name: "watch status", heading: "Health and repair", summary: "Show the watchers, their repairs and their alerts", load: async () => (await import("./commands/watch/watch.ts")).watchStatus },
  { name: "watch pause", heading: "Health and repair", summary: "Stop the watchers from repairing and scaling", load: async () => (await import("./commands/watch/watch.ts")).watchPause },
  { name: "watch resume", heading: "Health and repair", summary: "Let the watchers repair and scale again", load: async () => (await import("./commands/watch/watch.ts")).watchResume },
  { name: "watch install", heading: "Health and repair", summary: "Run the watcher on machines of the cluster", load: async () => (await import("./commands/watch/install.ts")).watchInstall },
  { name: "watch uninstall", heading: "Health and repair", summary: "Remove the watcher and its credentials from machines", load: async () => (await import("./commands/watch/install.ts")).watchUninstall },
  { name: "watch unit", heading: "Health and repair", summary: "Print a systemd unit that runs the watcher on this host", load: async () => (await import("./commands/watch/install.ts")).watchUnit },
  { name: "scale", heading: "Clusters", summary: "Add or remove machines: belt scale workers=5", load: async () => (await import("./commands/cluster/scale.ts")).scale },
  { name: "create", heading: "By hand, instead of belt up", summary: "Create machines with Docker Engine, outside the swarm", load: async () => (await import("./commands/machines/create.ts")).create },
  { name: "bootstrap", heading: "By hand, instead of belt up", summary: "Install or repair Docker Engine and certificates on machines", load: async () => (await import("./commands/machines/create.ts")).bootstrap },
  { name: "adopt", heading: "Machines", summary: "Show what belt up would change on existing hosts", load: async () => (await import("./commands/cluster/adopt.ts")).adopt },
  { name: "release", heading: "Machines", summary: "Take existing hosts out of the cluster; they keep running", load: async () => (await import("./commands/machines/remove.ts")).release },
  { name: "rm", heading: "Machines", summary: "Destroy machines, after they have left the swarm", load: async () => (await import("./commands/machines/remove.ts")).rm },
  { name: "start", heading: "Machines", summary: "Power machines on", load: async () => (await import("./commands/machines/power.ts")).start },
  { name: "stop", heading: "Machines", summary: "Power machines off", load: async () => (await import("./commands/machines/power.ts")).stop },
  { name: "restart", heading: "Machines", summary: "Reboot machines", load: async () => (await import("./commands/machines/power.ts")).restart },
  { name: "resize", heading: "Machines", summary: "Change the size of machines", load: async () => (await import("./commands/machines/power.ts")).resize },
  { name: "upgrade engine", heading: "Machines", summary: "Upgrade Docker Engine on machines one after another", load: async () => (await import("./commands/rollout/upgrade.ts")).upgradeEngine },
  { name: "upgrade hosts", heading: "Machines", summary: "Upgrade the packages of machines one after another", load: async () => (await import("./commands/rollout/upgrade.ts")).upgradeHosts },
  { name: "rollout status", heading: "Machines", summary: "Show how far the last rollout got, and why it stopped", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutStatus },
  { name: "rollout pause", heading: "Machines", summary: "Stop a rollout after the current machine", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutPause },
  { name: "rollout resume", heading: "Machines", summary: "Resume a stopped rollout, with the same options", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutResume },
  { name: "rollout undo", heading: "Machines", summary: "Undo the last upgrade of Docker Engine or its settings", load: async () => (await import("./commands/rollout/rollout.ts")).rolloutUndo },
  { name: "evacuate", heading: "Swarm nodes", summary: "Move all tasks off nodes; the new tasks start first", load: async () => (await import("./commands/swarm/evacuate.ts")).evacuate },
  { name: "ls", heading: "Machines", summary: "List machines", load: async () => (await import("./commands/machines/show.ts")).ls },
  { name: "ip", heading: "Machines", summary: "Print the addresses of machines, or of the balancer", load: async () => (await import("./commands/machines/show.ts")).ip },
  { name: "inspect", heading: "Machines", summary: "Print everything known about machines, as JSON", load: async () => (await import("./commands/cluster/inspect.ts")).inspect },
  { name: "status", heading: "Health and repair", summary: "Check the health of the swarm and its machines", load: async () => (await import("./commands/cluster/status.ts")).status },
  { name: "console", heading: "Machines", summary: "Print a machine's console log", load: async () => (await import("./commands/machines/show.ts")).consoleLog },
  { name: "disk ls", heading: "Machines", summary: "List the data disks, with their size and price", load: async () => (await import("./commands/machines/disks.ts")).diskLs },
  { name: "disk rm", heading: "Machines", summary: "Delete data disks, with their data", load: async () => (await import("./commands/machines/disks.ts")).diskRm },
  { name: "image ls", heading: "Machines", summary: "List the base images of machines", load: async () => (await import("./commands/tools/image.ts")).imageLs },
  { name: "image bake", heading: "Machines", summary: "Build a base image ahead of time", load: async () => (await import("./commands/tools/image.ts")).imageBake },
  { name: "image rm", heading: "Machines", summary: "Remove base images", load: async () => (await import("./commands/tools/image.ts")).imageRm },
  { name: "ssh", heading: "Work on machines", summary: "Open a shell on a machine, or run a command on many", load: async () => (await import("./commands/remote/ssh.ts")).ssh },
  { name: "scp", heading: "Work on machines", summary: "Copy files to and from machines", load: async () => (await import("./commands/remote/scp.ts")).scp },
  { name: "ssh-config", heading: "Work on machines", summary: "Print a configuration for OpenSSH", load: async () => (await import("./commands/remote/configs.ts")).sshConfig },
  { name: "docker", heading: "Work on machines", summary: "Run a docker command against the swarm", load: async () => (await import("./commands/remote/docker.ts")).docker },
  { name: "active", heading: "Work on machines", summary: "Show or select the node that belt docker and belt env talk to", load: async () => (await import("./commands/remote/endpoint.ts")).active },
  { name: "env", heading: "Work on machines", summary: "Print the variables that point your docker client at the swarm", load: async () => (await import("./commands/remote/endpoint.ts")).env },
  { name: "context", heading: "Work on machines", summary: "Create a docker context for the cluster", load: async () => (await import("./commands/remote/endpoint.ts")).dockerContext },
  { name: "inventory", heading: "Work on machines", summary: "Print an Ansible inventory of the cluster", load: async () => (await import("./commands/remote/configs.ts")).inventory },
  { name: "ps", heading: "Services", summary: "List tasks, and why they are pending or have failed", load: async () => (await import("./commands/tasks/ps.ts")).ps },
  { name: "logs", heading: "Services", summary: "Print or follow the logs of services, merged by time", load: async () => (await import("./commands/tasks/logs.ts")).logs },
  { name: "stats", heading: "Services", summary: "Show the CPU, memory, network and disk use of tasks", load: async () => (await import("./commands/tasks/ps.ts")).stats },
  { name: "exec", heading: "Services", summary: "Open a shell or run a command in a task", load: async () => (await import("./commands/tasks/exec.ts")).exec },
  { name: "cp", heading: "Services", summary: "Copy files to and from a task", load: async () => (await import("./commands/tasks/cp.ts")).cp },
  { name: "forward", heading: "Services", summary: "Forward a local port to a service, published or not", load: async () => (await import("./commands/tasks/forward.ts")).forward },
  { name: "run", heading: "Services", summary: "Run a command in a new task of a service", load: async () => (await import("./commands/tasks/exec.ts")).run },
  { name: "volume ls", heading: "Volumes", summary: "List volumes with their nodes, sizes, services and last backups", load: async () => (await import("./commands/volumes/volumes.ts")).volumeLs },
  { name: "volume move", heading: "Volumes", summary: "Move a volume and its services to another node", load: async () => (await import("./commands/volumes/volumes.ts")).volumeMove },
  { name: "volume rm", heading: "Volumes", summary: "Delete volumes that nothing uses", load: async () => (await import("./commands/volumes/volumes.ts")).volumeRm },
  { name: "volume backup", heading: "Volumes", summary: "Make new backups of the data in volumes", load: async () => (await import("./commands/volumes/backups.ts")).volumeBackup },
  { name: "volume backups", heading: "Volumes", summary: "List the existing backups of volumes", load: async () => (await import("./commands/volumes/backups.ts")).volumeBackups },
  { name: "volume restore", heading: "Volumes", summary: "Restore volumes from their backups", load: async () => (await import("./commands/volumes/restore.ts")).volumeRestore },
  { name: "volume verify", heading: "Volumes", summary: "Check that the backups of volumes can be restored", load: async () => (await import("./commands/volumes/restore.ts")).volumeVerify },
  { name: "volume key", heading: "Volumes", summary: "Print the password of the backups of volumes", load: async () => (await import("./commands/volumes/backups.ts")).volumeKey },
  { name: "swarm init", heading: "By hand, instead of belt up", summary: "Create a swarm with its first manager", load: async () => (await import("./commands/swarm/nodes.ts")).swarmInit },
  { name: "swarm join", heading: "By hand, instead of belt up", summary: "Join machines to a leader's swarm", load: async () => (await import("./commands/swarm/nodes.ts")).swarmJoin },
  { name: "swarm status", heading: "Swarm nodes", summary: "List the swarm's nodes with their roles and availability", load: async () => (await import("./commands/swarm/status.ts")).swarmStatus },
  { name: "swarm tokens", heading: "By hand, instead of belt up", summary: "Print or replace the join tokens", load: async () => (await import("./commands/swarm/status.ts")).swarmTokens },
  { name: "swarm unlock", heading: "Swarm nodes", summary: "Unlock restarted managers of a swarm with autolock", load: async () => (await import("./commands/swarm/unlock.ts")).swarmUnlock },
  { name: "swarm unlock-key", heading: "Swarm nodes", summary: "Print or replace the unlock key", load: async () => (await import("./commands/swarm/unlock.ts")).swarmUnlockKey },
  { name: "swarm promote", heading: "By hand, instead of belt up", summary: "Promote workers to managers", load: async () => (await import("./commands/swarm/nodes.ts")).swarmPromote },
  { name: "swarm demote", heading: "By hand, instead of belt up", summary: "Demote managers to workers, if the quorum allows it", load: async () => (await import("./commands/swarm/nodes.ts")).swarmDemote },
  { name: "swarm drain", heading: "Swarm nodes", summary: "Drain nodes, so that they run no tasks", load: async () => (await import("./commands/swarm/nodes.ts")).swarmDrain },
  { name: "swarm activate", heading: "Swarm nodes", summary: "Let drained nodes run tasks again", load: async () => (await import("./commands/swarm/nodes.ts")).swarmActivate },
  { name: "swarm label", heading: "Swarm nodes", summary: "Set or remove node labels", load: async () => (await import("./commands/swarm/nodes.ts")).swarmLabel },
  { name: "swarm leave", heading: "By hand, instead of belt up", summary: "Remove nodes from the swarm; the machines stay", load: async () => (await import("./commands/swarm/nodes.ts")).swarmLeave },
  { name: "push", heading: "Services", summary: "Send images to the nodes, without a registry", load: async () => (await import("./commands/swarm/push.ts")).push },
  { name: "prune", heading: "Health and repair", summary: "Free disk space: remove unused images and stopped containers", load: async () => (await import("./commands/swarm/prune.ts")).prune },
  { name: "stack deploy", heading: "Services", summary: "Deploy a Compose file, and wait until its services run", load: async () => (await import("./commands/stacks/stacks.ts")).stackDeploy },
  { name: "stack diff", heading: "Services", summary: "Show what a deploy would change", load: async () => (await import("./commands/stacks/stacks.ts")).stackDiff },
  { name: "stack ls", heading: "Services", summary: "List the stacks, or the revisions of one", load: async () => (await import("./commands/stacks/stacks.ts")).stackLs },
  { name: "stack rollback", heading: "Services", summary: "Undo the last deploy of a stack", load: async () => (await import("./commands/stacks/stacks.ts")).stackRollback },
  { name: "stack rm", heading: "Services", summary: "Remove a stack; named volumes stay", load: async () => (await import("./commands/stacks/stacks.ts")).stackRm },
  { name: "stack template", heading: "Services", summary: "Print a stack file to start from", load: async () => (await import("./commands/stacks/template.ts")).stackTemplate },
  { name: "service restart", heading: "Services", summary: "Replace the tasks of services, and wait until they run", load: async () => (await import("./commands/stacks/services.ts")).serviceRestart },
  { name: "service scale", heading: "Services", summary: "Set the replicas of services, and wait until they run", load: async () => (await import("./commands/stacks/services.ts")).serviceScale },
  { name: "service pin", heading: "Services", summary: "Keep a service on the node that has its data", load: async () => (await import("./commands/stacks/services.ts")).servicePin },
  { name: "rebalance", heading: "Services", summary: "Spread tasks evenly over the nodes", load: async () => (await import("./commands/swarm/services.ts")).rebalance },
  { name: "rollback", heading: "Services", summary: "Undo the last update of one service", load: async () => (await import("./commands/swarm/services.ts")).rollback },
  { name: "provider ls", heading: "Help", summary: "List the providers, including third-party ones", load: async () => (await import("./commands/tools/provider.ts")).providerLs },
  { name: "template ls", heading: "Help", summary: "List the built-in cluster files", load: async () => (await import("./commands/tools/template.ts")).templateLs },
  { name: "template show", heading: "Help", summary: "Print a built-in cluster file", load: async () => (await import("./commands/tools/template.ts")).templateShow },
  { name: "explain", heading: "Help", summary: "Explain a key of the cluster file, or an error code", load: async () => (await import("./commands/tools/explain.ts")).explain },
  { name: "schema", heading: "Help", summary: "Print the JSON Schema of the cluster file", load: async () => (await import("./commands/tools/template.ts")).schema },
  { name: "policy", heading: "Help", summary: "Print the minimum permissions that a provider's credentials need", load: async () => (await import("./commands/tools/provider.ts")).policy },
  { name: "ui", heading: "Health and repair", summary: "Show the swarm in your browser: health, tasks and logs", load: async () => (await import("./commands/tools/ui.ts")).ui },
  { name: "doctor", heading: "Health and repair", summary: "Diagnose the swarm in depth: network, disks, certificates", load: async () => (await import("./commands/tools/doctor.ts")).doctor },
  { name: "report", heading: "Health and repair", summary: "Write an HTML page about the last command: failures and timeline", load: async () => (await import("./commands/tools/report.ts")).report },
  { name: "lock show", heading: "Health and repair", summary: "Show who is changing the cluster", load: async () => (await import("./commands/cluster/lock.ts")).lockShow },
  { name: "lock break", heading: "Health and repair", summary: "Break the cluster's lock, whoever holds it", load: async () => (await import("./commands/cluster/lock.ts")).lockBreak },
  { name: "refresh", heading: "Health and repair", summary: "Rebuild a lost or outdated journal, belt's record of the cluster", load: async () => (await import("./commands/cluster/refresh.ts")).refresh },
  { name: "completion", heading: "Help", summary: "Print the completion script for bash, zsh or fish", load: async () => (await import("./commands/tools/completion.ts")).completion },
  { name: "version", heading: "Help", summary: "Print the version", load: async () => (await import("./commands/tools/version.ts")).version },
];

/** The result of looking up a command line: a command with its arguments, a family without a command, or an unknown word. */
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
