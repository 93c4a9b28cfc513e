import type { ErrorCode } from "./errors.ts";

/** What an error code means, and what to do about it. */
export interface CodeExplanation {
  readonly code: ErrorCode;
  readonly meaning: string;
  readonly fix: string;
}

/** Apart from errors.ts, which every command loads. */
const explanations: Readonly<Record<ErrorCode, Omit<CodeExplanation, "code">>> = {
  "usage.invalid": {
    meaning: "An argument, an option, or a file that it names is wrong.",
    fix: "Correct what the message names; `belt COMMAND --help` has examples.",
  },
  "usage.confirmation-needed": {
    meaning: "The command needs an answer or a passphrase, and has no terminal to ask on.",
    fix: "Add the flag that the message names, such as `--yes`.",
  },
  "usage.not-yet": {
    meaning: "belt does not support this here, such as a terminal on a host that is not adopted yet.",
    fix: "Use the alternative in the hint.",
  },
  "usage.no-cluster": {
    meaning: "There is no such cluster here, or there are several and none is selected.",
    fix: "See `belt cluster ls`; select one with `belt use` or `--cluster`.",
  },
  "usage.renamed": {
    meaning: "The name in the cluster file, or of the cluster's folder, has changed. Clusters cannot be renamed.",
    fix: "Restore the name.",
  },
  "usage.no-such-machine": {
    meaning: "The cluster has no machine of this name, or it is in the file and not created yet.",
    fix: "See `belt ls`, or run `belt up`.",
  },
  "usage.no-such-task": {
    meaning: "The swarm has no service, stack or task of this name.",
    fix: "See `belt ps`.",
  },
  "usage.ambiguous-task": {
    meaning: "The name fits several running tasks, and the command needs one.",
    fix: "Name one of those that the message lists.",
  },
  "usage.plugin": {
    meaning: "A provider plug-in cannot be loaded, has changed since you trusted it, or does not fit the contract.",
    fix: "Review or update the plug-in.",
  },
  "spec.invalid": {
    meaning: "The cluster file is invalid.",
    fix: "Correct each line and column that the message lists.",
  },
  "guard.quorum": {
    meaning: "The change would cost the managers their majority, or could split the swarm in two.",
    fix: "Bring the missing managers back, or add managers first. If a manager still has the swarm, recover instead of restoring.",
  },
  "guard.no-spare": {
    meaning: "After the change, the swarm could not lose another manager.",
    fix: "Add managers first, or confirm the change.",
  },
  "guard.data": {
    meaning: "Data on a machine would be destroyed, or tasks would move away from it; or the machine cannot be asked.",
    fix: "Move the data, set the label that the refusal prints, or accept the loss with `--allow-data-loss`.",
  },
  "guard.lock": {
    meaning: "Another command holds the cluster's lock, or took it from this one.",
    fix: "Wait and run the command again. `belt lock show` names the owner.",
  },
  "guard.removal": {
    meaning: "Something would be removed without your consent, or is still in use.",
    fix: "Check `belt plan`, then add the flag that the message names, or remove what uses it.",
  },
  "guard.changed": {
    meaning: "The cluster has changed since the plan was shown or saved. Nothing was done.",
    fix: "Run the command again, or save a new plan.",
  },
  "guard.limit": {
    meaning: "The cluster would have more machines than `limits.maxMachines`.",
    fix: "Check the ranges, or raise the limit.",
  },
  "guard.budget": {
    meaning: "The machines would cost more than `limits.maxHourlyPrice`, or their price is unknown.",
    fix: "Use fewer or smaller machines, or change the limit.",
  },
  "guard.failures": {
    meaning: "A machine was not created because `limits.maxFailures` machines of its group have failed.",
    fix: "Fix the first failure, then run the command again.",
  },
  "guard.protected": {
    meaning: "The cluster file has `protect: true`.",
    fix: "Set it to `false` before `belt down`.",
  },
  "guard.unseen": {
    meaning: "The provider lists none of the machines that the cluster had, or lacks one whose node answers.",
    fix: "Check the account and region. If they are gone: `belt restore BACKUP` or `belt down NAME --forget`.",
  },
  "guard.unhealthy": {
    meaning:
      "A rollout has stopped because tasks fail or are missing, a changed machine is not healthy, or too many nodes are unavailable.",
    fix: "Repair that and run the command again, or go back with `belt rollout undo`.",
  },
  "guard.bad-engine": {
    meaning: "This version of Docker Engine is known to break swarms, or would damage a new manager.",
    fix: "Choose the version or run the upgrade in the hint, or add `--allow-bad-engine`.",
  },
  "guard.window": {
    meaning: "The `rollout.window` of the machine is closed.",
    fix: "Run the command within the window, or add `--now`.",
  },
  "guard.namesake": {
    meaning: "The provider has another cluster of this name.",
    fix: "Run belt in that cluster's folder, choose another name, or add `--allow-same-name`.",
  },
  "guard.watcher": {
    meaning: "A machine would have both tasks and the credentials of an installed watcher.",
    fix: "Install on drained managers or machines outside the swarm, and run `belt watch uninstall` before such a machine gets tasks.",
  },
  "watch.alert": {
    meaning: "The watcher could not deliver an alert, and tries again in its next round.",
    fix: "Check `watch.notify` in the cluster file.",
  },
  "provider.unavailable": {
    meaning: "The provider's API does not answer, is busy, or limits the rate of calls.",
    fix: "Run the command again in a few minutes.",
  },
  "provider.requirements": {
    meaning: "Credentials, permissions, packages or kernel modules that the provider needs are missing.",
    fix: "Follow the hint; see also `belt doctor` and `belt policy PROVIDER`.",
  },
  "provider.refused": {
    meaning: "The provider rejected a request, such as an unknown size or image.",
    fix: "Correct the provider's options in the cluster file.",
  },
  "provider.capacity": {
    meaning: "A quota is used up, or the provider has no capacity for this size here.",
    fix: "Ask for a higher quota, or allow other zones or sizes.",
  },
  "machine.failed": {
    meaning: "The provider could not create, start, stop or change a machine.",
    fix: "Check it in the provider's console or with `belt console NAME`, then run the command again.",
  },
  "machine.missing": {
    meaning: "The machine no longer exists, or lacks the address that was asked for.",
    fix: "See `belt ls`. `belt up` creates missing machines again.",
  },
  "machine.stopped": {
    meaning: "The machine is off.",
    fix: "Run `belt start NAME`.",
  },
  "ssh.unreachable": {
    meaning: "No SSH connection to the machine could be opened.",
    fix: "Check that it runs, and that `firewall.operators` includes your address.",
  },
  "ssh.host-key": {
    meaning: "The host key is unknown, or differs from the pinned one. Nothing was sent.",
    fix: "Check which machine answers at this address. For a new host, use `--accept-new`.",
  },
  "ssh.auth-refused": {
    meaning: "The machine rejected the key, or the key cannot be read.",
    fix: "Check `ssh.user`, your SSH agent, and the user's `authorized_keys`.",
  },
  "ssh.closed": {
    meaning: "The machine closed the connection or refused a session.",
    fix: "Check that it runs, and `MaxSessions` of its sshd; run the command again.",
  },
  "ssh.deadline": {
    meaning: "A command or session on the machine took too long.",
    fix: "Check the machine's load, then run the command again.",
  },
  "ssh.too-much": {
    meaning: "The machine sent more output than belt accepts.",
    fix: "Check what answers on its SSH port, and what the login shell prints.",
  },
  "ssh.sudo": {
    meaning: "sudo is missing on the machine, or needs a password or a terminal.",
    fix: "Allow sudo without either, or set `ssh.user` to root.",
  },
  "ssh.command-failed": {
    meaning: "A command that belt ran on the machine failed.",
    fix: "Read its output in the message, and check the machine with `belt ssh NAME`.",
  },
  "ssh.client": {
    meaning: "This host has no `ssh` command, or your SSH configuration is invalid.",
    fix: "Install the OpenSSH client, or check `ssh -G HOST`.",
  },
  "host.unsupported": {
    meaning: "belt cannot install an engine on this operating system or architecture.",
    fix: "Use a supported one; on Linux, you can also install the engine yourself and set `engine.install: never`.",
  },
  "host.unfit": {
    meaning: "Something on the host is in the way, such as its clock, disk space, address or firewall.",
    fix: "Follow the hint. `belt adopt HOST` checks an existing host without changing it.",
  },
  "host.busy": {
    meaning: "The host did not become ready in time, usually because of cloud-init or apt.",
    fix: "Wait until that has ended, then run the command again.",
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
    meaning: "apt could not install the engine, or does not offer this version.",
    fix: "Check the machine's outbound access, `engine.version` and `engine.install`.",
  },
  "engine.unreachable": {
    meaning: "The engine does not answer.",
    fix: "Read its log: `belt ssh NAME -- journalctl -u docker -n 50`.",
  },
  "engine.too-much": {
    meaning: "A reply of the engine is larger than belt accepts.",
    fix: "Check what listens on the engine's socket, and how many tasks the swarm keeps.",
  },
  "engine.refused": {
    meaning: "The engine rejected a call.",
    fix: "The message has the engine's reason; its log may say more.",
  },
  "engine.missing": {
    meaning: "A node, service or other object is no longer in the swarm.",
    fix: "Run the command again.",
  },
  "engine.conflict": {
    meaning: "Something else changed the same object at the same time.",
    fix: "Run the command again.",
  },
  "swarm.foreign": {
    meaning: "The machine is in another swarm.",
    fix: "Adopt that swarm with `belt adopt --swarm`, or take the machine out of it.",
  },
  "swarm.half-joined": {
    meaning: "The machine's swarm state is incomplete, damaged or expired.",
    fix: "For a manager, back up `/var/lib/docker/swarm` and run `belt recover`. A worker can leave the swarm and join again.",
  },
  "swarm.damaged": {
    meaning: "The swarm's state on a manager or in a backup does not load, or differs from the leader's.",
    fix: "Demote and promote that manager, which gives it the state anew. Of a backup, use another one.",
  },
  "swarm.not-in": {
    meaning: "The machine has left the swarm, or never joined.",
    fix: "Run `belt up`.",
  },
  "swarm.no-leader": {
    meaning: "No manager answers, the managers have no leader, or no swarm exists yet.",
    fix: "See `belt status`, then run `belt recover` or `belt up`.",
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
    meaning: "The final check found nodes that are not ready, or overlay packets that do not arrive.",
    fix: "Fix what the message names, then run the command again.",
  },
  "swarm.rollback-failed": {
    meaning: "A service's tasks fail with its previous spec, or someone changed it during `belt rollback`.",
    fix: "see why with `belt docker service ps --no-trunc SERVICE`.",
  },
  "task.not-running": {
    meaning: "The name fits no task that is running.",
    fix: "`belt ps NAME` says why.",
  },
  "task.failed": {
    meaning: "The task of `belt run` did not start, or its node was lost.",
    fix: "Correct what the message names, then run the command again.",
  },
  "stack.failed": {
    meaning: "A service of a stack does not run as deployed, or something of a removed stack is still in use.",
    fix: "Correct the cause that the message names and run the command again, or go back with `belt stack rollback STACK`.",
  },
  "stack.no-client": {
    meaning: "This host has no docker client to read Compose files with.",
    fix: "Install one as the hint says; it needs no engine.",
  },
  "state.foreign": {
    meaning:
      "The `.belt` folder or the cluster belongs to someone else, or the folder came from a clone, copy or archive.",
    fix: "Run belt as its owner, or review the folder and add `--trust-folder`.",
  },
  "state.exposed": {
    meaning: "Other users can read or own a private key of the cluster.",
    fix: "Run the `chmod` or `chown` in the hint.",
  },
  "state.locked": {
    meaning: "The cluster's keys are encrypted, and the passphrase is missing or wrong.",
    fix: 'Run `eval "$(belt keys unlock)"`, or set `BELT_KEYS`.',
  },
  "state.no-authority": {
    meaning: "A certificate must be issued, and this folder lacks the key of the certificate authority.",
    fix: "Import an export made with `--with-ca`, or ask for new access.",
  },
  "state.damaged": {
    meaning: "A stored file cannot be parsed.",
    fix: "Restore it from a copy, or follow the hint.",
  },
  "state.newer": {
    meaning: "A newer version of belt wrote this journal, export, host marker or swarm state.",
    fix: "Use that version or a later one.",
  },
  "state.lost": {
    meaning: "The cluster's journal or keys are missing.",
    fix: "Run `belt refresh FILE` for a lost journal; keys come back only from a copy, an export or a backup.",
  },
  "disk.full": {
    meaning: "The disk of this host, or of a machine that is to be a manager, is full.",
    fix: "Free some space, then run the command again.",
  },
  "disk.refused": {
    meaning: "A file or folder on this host cannot be used: permissions, a read-only disk, a wrong type or size.",
    fix: "Correct the path that the message names.",
  },
  partial: {
    meaning: "Only part of the work was done, as when a rollout is paused.",
    fix: "Run the command that the hint names.",
  },
  interrupted: {
    meaning: "Ctrl-C or a signal ended the command.",
    fix: "Run the same command again to resume.",
  },
  timeout: {
    meaning: "Something that belt waited for did not happen in time.",
    fix: "Check what the message names, then run the command again.",
  },
  internal: {
    meaning: "An unexpected error, probably a bug in belt.",
    fix: "Run the command with `--debug`, and report the output.",
  },
};

/** Every error code, as `belt explain` and docs/troubleshooting.md show it. */
export const errorCodes: readonly CodeExplanation[] = (Object.keys(explanations) as ErrorCode[]).map((code) => ({
  code,
  ...explanations[code],
}));
