import type { ErrorCode, ErrorReason } from "./errors.ts";

/** What an error code means, and what to do about it. */
export interface CodeExplanation {
  readonly code: ErrorCode;
  readonly meaning: string;
  readonly fix: string;
}

/** What each reason of `usage.invalid` means. */
export const errorReasons: Readonly<Record<ErrorReason, string>> = {
  argument: "An argument or an option is missing or malformed, or does not go with another.",
  ambiguous: "The command could mean several things, and belt does not guess.",
  "not-found": "No stack, service, volume, backup, image or other object has this name.",
  exists: "What the command would create exists already.",
  "missing-file": "A file or a folder is missing, or cannot be read.",
  "bad-file": "belt cannot use the content of a file, such as a Compose file, a key or a backup.",
  "missing-program": "This host or a machine lacks a program, such as rsync.",
  setting: "An environment variable or a key of the cluster file is missing, or does not suit the command.",
  credentials: "A passphrase, a key or other credentials are missing or wrong.",
  unsupported: "belt, the provider or Docker cannot do this.",
  "not-applicable": "There is nothing to act on, such as no rollout to undo.",
  conflict:
    "The request does not fit the cluster, such as a stack that the swarm would refuse, or something has changed meanwhile.",
};

/** Apart from errors.ts, which every command loads. */
const explanations: Readonly<Record<ErrorCode, Omit<CodeExplanation, "code">>> = {
  "usage.invalid": {
    meaning: "The command cannot run as it was given. With `--json`, `reason` says what kind of mistake it is.",
    fix: "Correct what the message names; `belt COMMAND --help` has examples.",
  },
  "usage.confirmation-needed": {
    meaning: "The command needs a confirmation or a passphrase, but there is no terminal to ask on.",
    fix: "Add the flag that the message names, such as `--yes`.",
  },
  "usage.not-yet": {
    meaning:
      "belt does not support this use of the command yet, such as opening a terminal on a host that is not adopted.",
    fix: "Use the alternative that the error suggests.",
  },
  "usage.no-cluster": {
    meaning: "belt finds no cluster of this name in this folder, or finds several clusters and none is selected.",
    fix: "List the clusters with `belt cluster ls`; select one with `belt use` or `--cluster`.",
  },
  "usage.renamed": {
    meaning:
      "The `name` in the cluster file, or the name of the cluster's folder, has changed. Clusters cannot be renamed.",
    fix: "Change the name back.",
  },
  "usage.no-such-machine": {
    meaning: "The cluster has no machine of this name, or the machine is in the cluster file but not created yet.",
    fix: "List the machines with `belt ls`, or create the missing machines with `belt up`.",
  },
  "usage.no-such-task": {
    meaning: "The swarm has no service, stack or task of this name.",
    fix: "List the tasks with `belt ps`.",
  },
  "usage.ambiguous-task": {
    meaning: "The name matches several running tasks, but the command needs exactly one.",
    fix: "Name one of the tasks that the message lists.",
  },
  "usage.local-port": {
    meaning: "`belt forward` cannot listen on the local port: it is in use, or your user may not use it.",
    fix: "Choose another one with `LOCAL:PORT`, or a free one with `0:PORT`.",
  },
  "usage.plugin": {
    meaning:
      "A provider plug-in cannot be loaded, has changed since you trusted it, or does not implement the provider interface.",
    fix: "Review or update the plug-in.",
  },
  "spec.invalid": {
    meaning: "The cluster file is invalid.",
    fix: "Correct each line that the message lists. `belt explain KEY` describes a key, with an example.",
  },
  "guard.quorum": {
    meaning: "The change would make the managers lose quorum, or could split the swarm in two.",
    fix: "Bring the missing managers back, or add managers first. If a manager still has the swarm's state, use `belt recover` instead of restoring a backup.",
  },
  "guard.no-spare": {
    meaning: "After the change, the swarm would lose quorum if one more manager failed.",
    fix: "Add managers first, or confirm the change.",
  },
  "guard.data": {
    meaning:
      "Data on a machine would be destroyed, or tasks would move away from their local volumes. belt also refuses if it cannot check the machine for data.",
    fix: "Move the data with `--copy-volumes` or `belt volume move VOLUME NODE`, set the label that the message prints, or accept the loss with `--allow-data-loss`.",
  },
  "guard.lock": {
    meaning: "Another command holds the cluster's lock, or took the lock away from this command.",
    fix: "Wait and run the command again. `belt lock show` names the owner.",
  },
  "guard.removal": {
    meaning: "The command would remove something that you have not confirmed, or that is still in use.",
    fix: "Check `belt plan`, then add the flag that the message names. If the resource is in use, first remove what uses it.",
  },
  "guard.changed": {
    meaning:
      "The cluster has changed since the plan was shown or saved, or somebody has applied a change that your cluster file lacks. Nothing was done.",
    fix: "Get the current cluster file. Run the command again, or save a new plan.",
  },
  "guard.limit": {
    meaning: "The cluster would have more machines than `limits.maxMachines`.",
    fix: "Check the ranges, or raise the limit.",
  },
  "guard.budget": {
    meaning: "The machines would cost more than `limits.maxHourlyPrice`, or their price is unknown.",
    fix: "Use fewer or smaller machines, or raise the limit. If the price is unknown, remove the limit.",
  },
  "guard.failures": {
    meaning: "A machine was not created because `limits.maxFailures` machines of its group have failed.",
    fix: "Correct the cause of the first failure, then run the command again.",
  },
  "guard.protected": {
    meaning: "The cluster file has `protect: true`, so belt refuses to remove the cluster.",
    fix: "Set `protect: false`, then run `belt down` again.",
  },
  "guard.unseen": {
    meaning:
      "The provider lists none of the cluster's machines, or does not list a machine whose swarm node is still ready.",
    fix: "Check that you use the right account and region. If the machines are really gone, run `belt restore BACKUP` or `belt down NAME --forget`.",
  },
  "guard.unhealthy": {
    meaning:
      "A rollout has stopped because tasks fail or are missing, a changed machine is not healthy, or too many nodes are unavailable.",
    fix: "Correct the problem that the message names and run the command again, or roll back with `belt rollout undo`.",
  },
  "guard.bad-engine": {
    meaning: "This version of Docker Engine is known to break swarms, or would damage a new manager.",
    fix: "Choose the version or run the upgrade that the error suggests, or accept the risk with `--allow-bad-engine`.",
  },
  "guard.window": {
    meaning: "The machine may only be changed during its maintenance window, `rollout.window`, which is closed now.",
    fix: "Run the command during the window, or add `--now` to `belt up`, `belt upgrade engine` or `belt upgrade hosts`.",
  },
  "guard.namesake": {
    meaning: "The provider has another cluster of this name.",
    fix: "Run belt in that cluster's folder, choose another name, or add `--allow-same-name`.",
  },
  "guard.watcher": {
    meaning:
      "A task could run on a machine with an installed watcher and read its credentials, or a change would leave an installed watcher behind.",
    fix: "Install watchers only on drained managers or on machines outside the swarm, or accept the risk with `watch.onActiveManagers`. Run `belt watch uninstall` before such a machine gets tasks, and before you remove the `watch` section.",
  },
  "watch.alert": {
    meaning: "The watcher could not deliver an alert, and tries again in its next round.",
    fix: "Check `watch.notify` in the cluster file.",
  },
  "volume.failed": {
    meaning:
      "A volume could not be moved, backed up or restored. The message says where the data and its services are now.",
    fix: "Correct what the message names, then run the same command again.",
  },
  "hook.failed": {
    meaning: "The command of `hooks.beforeDrain` or `hooks.afterReturn` failed, or did not end within `hooks.timeout`.",
    fix: "Correct the hook, or what it reports, then run the same command again.",
  },
  "provider.unavailable": {
    meaning: "The provider's API is unreachable, overloaded, or rate-limiting belt.",
    fix: "Run the command again in a few minutes.",
  },
  "provider.requirements": {
    meaning: "Credentials, permissions, packages or kernel modules that the provider needs are missing.",
    fix: "Do what the error suggests. `belt doctor` checks this host, and `belt policy PROVIDER` prints the required permissions.",
  },
  "provider.refused": {
    meaning: "The provider rejected a request, such as an unknown size or image.",
    fix: "Correct the provider's options in the cluster file.",
  },
  "provider.capacity": {
    meaning: "A quota is used up, or the provider has no capacity for this machine size in this zone.",
    fix: "Ask for a higher quota, or allow other zones or sizes.",
  },
  "machine.failed": {
    meaning: "The provider could not create, start, stop or change a machine.",
    fix: "Check the machine in the provider's console or with `belt console NAME`, then run the command again.",
  },
  "machine.missing": {
    meaning: "The machine no longer exists, or lacks the address that was asked for.",
    fix: "List the machines with `belt ls`. `belt up` recreates missing machines.",
  },
  "machine.stopped": {
    meaning: "The machine is off.",
    fix: "Run `belt start NAME`.",
  },
  "ssh.unreachable": {
    meaning: "No SSH connection to the machine could be opened.",
    fix: "Check that the machine is running, and that `firewall.operators` includes your address.",
  },
  "ssh.host-key": {
    meaning:
      "The machine's SSH host key is unknown, or differs from the key that belt has recorded. belt sent nothing secret to the machine.",
    fix: "Check which machine answers at this address. For a new host, use `--accept-new`.",
  },
  "ssh.auth-refused": {
    meaning: "The machine rejected the SSH key, or belt cannot read the key.",
    fix: "Check `ssh.user`, your SSH agent, and the user's `authorized_keys`.",
  },
  "ssh.closed": {
    meaning: "The machine closed the connection or refused a session.",
    fix: "Check that the machine is running, and check `MaxSessions` in its sshd configuration. Then run the command again.",
  },
  "ssh.deadline": {
    meaning: "A command or an SSH session on the machine timed out.",
    fix: "Check the machine's load, then run the command again.",
  },
  "ssh.too-much": {
    meaning: "The machine sent more output than belt accepts.",
    fix: "Check which program answers on the machine's SSH port, and what its login shell prints.",
  },
  "ssh.sudo": {
    meaning: "sudo is missing on the machine, or needs a password or a terminal.",
    fix: "Let the SSH user run sudo without a password and without a terminal, or set `ssh.user` to root.",
  },
  "ssh.command-failed": {
    meaning: "A command that belt ran on the machine failed.",
    fix: "Read the command's output in the message, and check the machine with `belt ssh NAME`.",
  },
  "ssh.client": {
    meaning: "The computer that runs belt has no `ssh` command, or your SSH configuration is invalid.",
    fix: "Install the OpenSSH client, or check `ssh -G HOST`.",
  },
  "host.unsupported": {
    meaning: "belt cannot install Docker Engine on this operating system or architecture.",
    fix: "Use a supported system. On Linux, you can also install the engine yourself and set `engine.install: never`.",
  },
  "host.unfit": {
    meaning: "The host fails a requirement, such as a correct clock, free disk space, a usable address or open ports.",
    fix: "Do what the error suggests. `belt adopt HOST` checks an existing host without changing it.",
  },
  "host.busy": {
    meaning: "Timed out waiting for the host to become ready, usually because cloud-init or apt is still running.",
    fix: "Wait until cloud-init and apt have finished, then run the command again.",
  },
  "firewall.lockout": {
    meaning: "The new firewall rules would lock belt out of the host, so they were not kept.",
    fix: "Add the address that you connect from to `firewall.operators`.",
  },
  "engine.unfit": {
    meaning:
      "The engine is too old, is not Docker Engine, or has settings that conflict with belt's or with swarm mode.",
    fix: "Remove the setting that the message names, or replace the engine.",
  },
  "engine.install": {
    meaning: "apt could not install Docker Engine, or does not offer the requested version.",
    fix: "Check that the machine can reach its package repositories, and check `engine.version` and `engine.install` in the cluster file.",
  },
  "engine.unreachable": {
    meaning: "Docker Engine on the machine does not answer.",
    fix: "Read its log: `belt ssh NAME --sudo -- journalctl -u docker -n 50`.",
  },
  "engine.too-much": {
    meaning: "A response from Docker Engine is larger than belt accepts.",
    fix: "Check which program listens on the engine's socket, and how many tasks the swarm keeps (`swarm.taskHistory`).",
  },
  "engine.refused": {
    meaning: "Docker Engine rejected an API request.",
    fix: "Read the engine's reason in the message. The engine's log may say more.",
  },
  "engine.missing": {
    meaning: "A node, service or other object is no longer in the swarm.",
    fix: "Run the command again.",
  },
  "engine.conflict": {
    meaning: "Another client changed the same node, service or other swarm object at the same time.",
    fix: "Run the command again.",
  },
  "swarm.foreign": {
    meaning: "The machine already belongs to another swarm.",
    fix: "Adopt that swarm with `belt adopt --swarm HOST`, or make the machine leave that swarm.",
  },
  "swarm.half-joined": {
    meaning: "The machine's swarm state is incomplete or damaged, or its swarm certificate has expired.",
    fix: "For a manager, back up `/var/lib/docker/swarm` and run `belt recover`. A worker can leave the swarm and join again.",
  },
  "swarm.damaged": {
    meaning: "The swarm's state on a manager or in a backup cannot be loaded, or differs from the leader's state.",
    fix: "For a manager, demote it and promote it again, which gives it a fresh copy of the state. For a backup, use another backup.",
  },
  "swarm.not-in": {
    meaning: "The machine has left the swarm, or never joined.",
    fix: "Run `belt up`.",
  },
  "swarm.no-leader": {
    meaning: "No manager answers, the managers have no leader, or no swarm exists yet.",
    fix: "Check `belt status`. Run `belt recover` if managers are lost, or `belt up` if there is no swarm yet.",
  },
  "swarm.join": {
    meaning: "The machine could not join the swarm.",
    fix: "Check the ports between the machines, their clocks, and the engine's log.",
  },
  "swarm.token": {
    meaning: "The join token was rotated, or belongs to another swarm.",
    fix: "Run the command again; if it fails again, see `belt status`.",
  },
  "swarm.unreachable": {
    meaning: "The machine and the managers cannot reach each other on 2377/tcp.",
    fix: "Check the firewalls between them, and `swarm.advertise`.",
  },
  "swarm.locked": {
    meaning: "A manager is waiting for the swarm's unlock key.",
    fix: "Run `belt swarm unlock`.",
  },
  "swarm.unverified": {
    meaning:
      "The final check found nodes that are not ready, overlay network traffic that does not get through, or a service that a recovery has left without tasks.",
    fix: "Correct the problem that the message names, then run the command again.",
  },
  "swarm.rollback-failed": {
    meaning:
      "After `belt rollback`, the service's tasks fail with the previous spec too, or someone changed the service during the rollback.",
    fix: "Find the cause with `belt docker service ps --no-trunc SERVICE`.",
  },
  "task.not-running": {
    meaning: "No running task matches the name.",
    fix: "Run `belt ps NAME` to see why the tasks are not running.",
  },
  "task.no-shell": {
    meaning: "`belt run` needs `/bin/sh` in the image to give a command input or a terminal, and the image has none.",
    fix: "Leave out `-i` and `-t`, or run the command in a running task with `belt exec NAME`.",
  },
  "task.failed": {
    meaning:
      "The task of `belt run` did not start or lost its node, the throwaway task for a volume backup did not start, or a forwarded port takes no connections.",
    fix: "Correct what the message names, then run the command again.",
  },
  "change.harmful": {
    meaning:
      "Something that worked before the command is broken, or would be, and the command had not announced that. The message says what belt has taken back.",
    fix: "Correct the cause that the message names. To keep the change in spite of the damage, run the command with `--allow-outage`.",
  },
  "stack.failed": {
    meaning:
      "A service did not reach the state that a deploy, rollback, restart or scale asked for, or a resource of a removed stack is still in use.",
    fix: "Correct the cause that the message names and run the command again, or roll back with `belt stack rollback STACK`.",
  },
  "stack.no-client": {
    meaning: "belt needs the docker client to read Compose files, and the computer that runs belt has none.",
    fix: "Install the docker client as the error suggests. It does not need a local engine.",
  },
  "state.foreign": {
    meaning:
      "The `.belt` folder or the cluster belongs to someone else, or the folder came from a clone, copy or archive.",
    fix: "Run belt as the folder's owner, or review the folder and add `--trust-folder`.",
  },
  "state.exposed": {
    meaning: "Other users can read or own a private key of the cluster.",
    fix: "Run the `chmod` or `chown` command that the error prints.",
  },
  "state.locked": {
    meaning: "The cluster's keys are encrypted, and the passphrase is missing or wrong.",
    fix: 'Set `BELT_KEYS`, or unlock the keys for this shell with `eval "$(belt keys unlock)"`.',
  },
  "state.no-authority": {
    meaning:
      "Your copy of the cluster lacks a key that this command needs, usually the key of the certificate authority for issuing a certificate.",
    fix: "Import an export that was made with `belt export --with-ca FILE`, or ask the cluster's owner for new access.",
  },
  "state.damaged": {
    meaning: "A file that belt stored, such as the journal, cannot be parsed.",
    fix: "Restore the file from a copy, or do what the error suggests.",
  },
  "state.newer": {
    meaning: "A newer version of belt wrote this journal, export, host marker or swarm state.",
    fix: "Upgrade belt to that version or a later one.",
  },
  "state.lost": {
    meaning: "The cluster's journal or keys are missing.",
    fix: "Rebuild a lost journal with `belt refresh FILE`. Lost keys can only be restored from a copy, an export or a backup.",
  },
  "disk.full": {
    meaning:
      "The disk is full on the computer that runs belt, or on a machine that is about to become a manager or whose engine must restart for a change.",
    fix: "Free some space, then run the command again.",
  },
  "disk.refused": {
    meaning:
      "belt cannot use a local file or folder because of its permissions, type or size, or because the disk is read-only.",
    fix: "Correct the path that the message names.",
  },
  partial: {
    meaning: "Only part of the work was done, as when a rollout is paused.",
    fix: "Run the command that belt prints to finish the rest.",
  },
  interrupted: {
    meaning: "Ctrl-C or a signal ended the command.",
    fix: "Run the same command again to resume.",
  },
  timeout: {
    meaning: "belt timed out while waiting for something, which the message names.",
    fix: "Check the machine or service in the message, then run the command again.",
  },
  internal: {
    meaning: "An unexpected error, probably a bug in belt.",
    fix: "Run the command with `--debug`, and report the output.",
  },
};

/** Every error code, as `belt explain` and docs/reference/errors.md show it. */
export const errorCodes: readonly CodeExplanation[] = (Object.keys(explanations) as ErrorCode[]).map((code) => ({
  code,
  ...explanations[code],
}));
