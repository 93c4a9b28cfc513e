/**
 * All error codes of beltkit. Callers branch on the code, never on text.
 *
 * The part before the dot determines the exit code of the command line: `usage` and `spec` are 2, `guard` and `firewall` are 4,
 * `provider` is 5 when nothing was done, `partial` is 3, `interrupted` is 130, everything else is 1.
 *
 * `npm run docs` writes each code's comment into docs/troubleshooting.md: its meaning, then `Fix:` and what to do.
 */
export type ErrorCode =
  /**
   * An argument, an option, or a file that it names is wrong.
   * Fix: Correct what the message names; `belt COMMAND --help` has examples.
   */
  | "usage.invalid"
  /**
   * The command needs an answer or a passphrase, and has no terminal to ask on.
   * Fix: Add the flag that the message names, such as `--yes`.
   */
  | "usage.confirmation-needed"
  /**
   * belt does not support this here, such as a terminal on a host that is not adopted yet.
   * Fix: Use the alternative in the hint.
   */
  | "usage.not-yet"
  /**
   * There is no such cluster here, or there are several and none is selected.
   * Fix: See `belt cluster ls`; select one with `belt use` or `--cluster`.
   */
  | "usage.no-cluster"
  /**
   * The name in the cluster file, or of the cluster's folder, has changed. Clusters cannot be renamed.
   * Fix: Restore the name.
   */
  | "usage.renamed"
  /**
   * The cluster has no machine of this name, or it is in the file and not created yet.
   * Fix: See `belt ls`, or run `belt up`.
   */
  | "usage.no-such-machine"
  /** The swarm has no service, stack or task of this name. Fix: See `belt ps`. */
  | "usage.no-such-task"
  /** The name fits several running tasks, and the command needs one. Fix: Name one of those that the message lists. */
  | "usage.ambiguous-task"
  /**
   * A provider plug-in cannot be loaded, has changed since you trusted it, or does not fit the contract.
   * Fix: Review or update the plug-in.
   */
  | "usage.plugin"
  /** The cluster file is invalid. Fix: Correct each line and column that the message lists. */
  | "spec.invalid"
  /**
   * The change would cost the managers their majority, or could split the swarm in two.
   * Fix: Bring the missing managers back, or add managers first. If a manager still has the swarm, recover instead of restoring.
   */
  | "guard.quorum"
  /** After the change, the swarm could not lose another manager. Fix: Add managers first, or confirm the change. */
  | "guard.no-spare"
  /**
   * Data on a machine would be destroyed, or tasks would move away from it; or the machine cannot be asked.
   * Fix: Move the data, set the label that the refusal prints, or accept the loss with `--allow-data-loss`.
   */
  | "guard.data"
  /**
   * Another command holds the cluster's lock, or took it from this one.
   * Fix: Wait and run the command again. `belt lock show` names the owner.
   */
  | "guard.lock"
  /**
   * Something would be removed without your consent, or is still in use.
   * Fix: Check `belt plan`, then add the flag that the message names, or remove what uses it.
   */
  | "guard.removal"
  /**
   * The cluster has changed since the plan was shown or saved. Nothing was done.
   * Fix: Run the command again, or save a new plan.
   */
  | "guard.changed"
  /** The cluster would have more machines than `limits.maxMachines`. Fix: Check the ranges, or raise the limit. */
  | "guard.limit"
  /**
   * The machines would cost more than `limits.maxHourlyPrice`, or their price is unknown.
   * Fix: Use fewer or smaller machines, or change the limit.
   */
  | "guard.budget"
  /**
   * A machine was not created because `limits.maxFailures` machines of its group have failed.
   * Fix: Fix the first failure, then run the command again.
   */
  | "guard.failures"
  /** The cluster file has `protect: true`. Fix: Set it to `false` before `belt down`. */
  | "guard.protected"
  /**
   * The provider lists none of the machines that the cluster had, or lacks one whose node answers.
   * Fix: Check the account and region. If they are gone: `belt restore BACKUP` or `belt down NAME --forget`.
   */
  | "guard.unseen"
  /**
   * A rollout has stopped because tasks fail or are missing, a changed machine is not healthy, or too many nodes are unavailable.
   * Fix: Repair that and run the command again, or go back with `belt rollout undo`.
   */
  | "guard.unhealthy"
  /**
   * This version of Docker Engine is known to break swarms, or would damage a new manager.
   * Fix: Choose the version or run the upgrade in the hint, or add `--allow-bad-engine`.
   */
  | "guard.bad-engine"
  /** The `rollout.window` of the machine is closed. Fix: Run the command within the window, or add `--now`. */
  | "guard.window"
  /**
   * The provider has another cluster of this name.
   * Fix: Run belt in that cluster's folder, choose another name, or add `--allow-same-name`.
   */
  | "guard.namesake"
  /**
   * A machine would have both tasks and the credentials of an installed watcher.
   * Fix: Install on drained managers or machines outside the swarm, and run `belt watch uninstall` before such a machine gets tasks.
   */
  | "guard.watcher"
  /** The watcher could not deliver an alert, and tries again in its next round. Fix: Check `watch.notify` in the cluster file. */
  | "watch.alert"
  /**
   * The provider's API does not answer, is busy, or limits the rate of calls.
   * Fix: Run the command again in a few minutes.
   */
  | "provider.unavailable"
  /**
   * Credentials, permissions, packages or kernel modules that the provider needs are missing.
   * Fix: Follow the hint; see also `belt doctor` and `belt policy PROVIDER`.
   */
  | "provider.requirements"
  /**
   * The provider rejected a request, such as an unknown size or image.
   * Fix: Correct the provider's options in the cluster file.
   */
  | "provider.refused"
  /**
   * A quota is used up, or the provider has no capacity for this size here.
   * Fix: Ask for a higher quota, or allow other zones or sizes.
   */
  | "provider.capacity"
  /**
   * The provider could not create, start, stop or change a machine.
   * Fix: Check it in the provider's console or with `belt console NAME`, then run the command again.
   */
  | "machine.failed"
  /**
   * The machine no longer exists, or lacks the address that was asked for.
   * Fix: See `belt ls`. `belt up` creates missing machines again.
   */
  | "machine.missing"
  /** The machine is off. Fix: Run `belt start NAME`. */
  | "machine.stopped"
  /**
   * No SSH connection to the machine could be opened.
   * Fix: Check that it runs, and that `firewall.operators` includes your address.
   */
  | "ssh.unreachable"
  /**
   * The host key is unknown, or differs from the pinned one. Nothing was sent.
   * Fix: Check which machine answers at this address. For a new host, use `--accept-new`.
   */
  | "ssh.host-key"
  /**
   * The machine rejected the key, or the key cannot be read.
   * Fix: Check `ssh.user`, your SSH agent, and the user's `authorized_keys`.
   */
  | "ssh.auth-refused"
  /**
   * The machine closed the connection or refused a session.
   * Fix: Check that it runs, and `MaxSessions` of its sshd; run the command again.
   */
  | "ssh.closed"
  /** A command or session on the machine took too long. Fix: Check the machine's load, then run the command again. */
  | "ssh.deadline"
  /**
   * The machine sent more output than belt accepts.
   * Fix: Check what answers on its SSH port, and what the login shell prints.
   */
  | "ssh.too-much"
  /**
   * sudo is missing on the machine, or needs a password or a terminal.
   * Fix: Allow sudo without either, or set `ssh.user` to root.
   */
  | "ssh.sudo"
  /**
   * A command that belt ran on the machine failed.
   * Fix: Read its output in the message, and check the machine with `belt ssh NAME`.
   */
  | "ssh.command-failed"
  /**
   * This host has no `ssh` command, or your SSH configuration is invalid.
   * Fix: Install the OpenSSH client, or check `ssh -G HOST`.
   */
  | "ssh.client"
  /**
   * belt cannot install an engine on this operating system or architecture.
   * Fix: Use a supported one; on Linux, you can also install the engine yourself and set `engine.install: never`.
   */
  | "host.unsupported"
  /**
   * Something on the host is in the way, such as its clock, disk space, address or firewall.
   * Fix: Follow the hint. `belt adopt HOST` checks an existing host without changing it.
   */
  | "host.unfit"
  /**
   * The host did not become ready in time, usually because of cloud-init or apt.
   * Fix: Wait until that has ended, then run the command again.
   */
  | "host.busy"
  /**
   * The new firewall rules would lock belt out of the host, so they were not kept.
   * Fix: Add the address that you connect from to `firewall.operators`.
   */
  | "firewall.lockout"
  /**
   * The engine is too old, is not Docker Engine, or has settings that conflict with belt's or with swarm mode.
   * Fix: Remove the setting that the message names, or replace the engine.
   */
  | "engine.unfit"
  /**
   * apt could not install the engine, or does not offer this version.
   * Fix: Check the machine's outbound access, `engine.version` and `engine.install`.
   */
  | "engine.install"
  /** The engine does not answer. Fix: Read its log: `belt ssh NAME -- journalctl -u docker -n 50`. */
  | "engine.unreachable"
  /**
   * A reply of the engine is larger than belt accepts.
   * Fix: Check what listens on the engine's socket, and how many tasks the swarm keeps.
   */
  | "engine.too-much"
  /** The engine rejected a call. Fix: The message has the engine's reason; its log may say more. */
  | "engine.refused"
  /** A node, service or other object is no longer in the swarm. Fix: Run the command again. */
  | "engine.missing"
  /** Something else changed the same object at the same time. Fix: Run the command again. */
  | "engine.conflict"
  /**
   * The machine is in another swarm.
   * Fix: Adopt that swarm with `belt adopt --swarm`, or take the machine out of it.
   */
  | "swarm.foreign"
  /**
   * The machine's swarm state is incomplete, damaged or expired.
   * Fix: For a manager, back up `/var/lib/docker/swarm` and run `belt recover`. A worker can leave the swarm and join
   * again.
   */
  | "swarm.half-joined"
  /**
   * The swarm's state on a manager or in a backup does not load, or differs from the leader's.
   * Fix: Demote and promote that manager, which gives it the state anew. Of a backup, use another one.
   */
  | "swarm.damaged"
  /** The machine has left the swarm, or never joined. Fix: Run `belt up`. */
  | "swarm.not-in"
  /**
   * No manager answers, the managers have no leader, or no swarm exists yet.
   * Fix: See `belt status`, then run `belt recover` or `belt up`.
   */
  | "swarm.no-leader"
  /**
   * The machine could not join the swarm.
   * Fix: Check the ports between the machines, their clocks, and the engine's log.
   */
  | "swarm.join"
  /**
   * The join token was rotated, or belongs to another swarm.
   * Fix: Run the command again; if it fails again, see `belt status`.
   */
  | "swarm.token"
  /**
   * The machine and the managers cannot reach each other on 2377/tcp.
   * Fix: Check the firewalls between them, and `swarm.advertise`.
   */
  | "swarm.unreachable"
  /** A manager is waiting for the swarm's unlock key. Fix: Run `belt swarm unlock`. */
  | "swarm.locked"
  /**
   * The final check found nodes that are not ready, or overlay packets that do not arrive.
   * Fix: Fix what the message names, then run the command again.
   */
  | "swarm.unverified"
  /** A service's tasks fail with its previous spec, or someone changed it during `belt rollback`. Fix: see why with `belt docker service ps --no-trunc SERVICE`. */
  | "swarm.rollback-failed"
  /** The name fits no task that is running. Fix: `belt ps NAME` says why. */
  | "task.not-running"
  /** The task of `belt run` did not start, or its node was lost. Fix: Correct what the message names, then run the command again. */
  | "task.failed"
  /**
   * A service of a stack does not run as deployed, or something of a removed stack is still in use.
   * Fix: Correct the cause that the message names and run the command again, or go back with `belt stack rollback STACK`.
   */
  | "stack.failed"
  /** This host has no docker client to read Compose files with. Fix: Install one as the hint says; it needs no engine. */
  | "stack.no-client"
  /**
   * The `.belt` folder or the cluster belongs to someone else, or the folder came from a clone, copy or archive.
   * Fix: Run belt as its owner, or review the folder and add `--trust-folder`.
   */
  | "state.foreign"
  /** Other users can read or own a private key of the cluster. Fix: Run the `chmod` or `chown` in the hint. */
  | "state.exposed"
  /**
   * The cluster's keys are encrypted, and the passphrase is missing or wrong.
   * Fix: Run `eval "$(belt keys unlock)"`, or set `BELT_KEYS`.
   */
  | "state.locked"
  /**
   * A certificate must be issued, and this folder lacks the key of the certificate authority.
   * Fix: Import an export made with `--with-ca`, or ask for new access.
   */
  | "state.no-authority"
  /** A stored file cannot be parsed. Fix: Restore it from a copy, or follow the hint. */
  | "state.damaged"
  /** A newer version of belt wrote this journal, export, host marker or swarm state. Fix: Use that version or a later one. */
  | "state.newer"
  /**
   * The cluster's journal or keys are missing.
   * Fix: Run `belt refresh FILE` for a lost journal; keys come back only from a copy, an export or a backup.
   */
  | "state.lost"
  /**
   * The disk of this host, or of a machine that is to be a manager, is full.
   * Fix: Free some space, then run the command again.
   */
  | "disk.full"
  /**
   * A file or folder on this host cannot be used: permissions, a read-only disk, a wrong type or size.
   * Fix: Correct the path that the message names.
   */
  | "disk.refused"
  /** Only part of the work was done, as when a rollout is paused. Fix: Run the command that the hint names. */
  | "partial"
  /** Ctrl-C or a signal ended the command. Fix: Run the same command again to resume. */
  | "interrupted"
  /**
   * Something that belt waited for did not happen in time.
   * Fix: Check what the message names, then run the command again.
   */
  | "timeout"
  /** An unexpected error, probably a bug in belt. Fix: Run the command with `--debug`, and report the output. */
  | "internal";

/** What an error may carry besides its code and its message. */
export interface ErrorDetails {
  /** What to type or change next, as one sentence or one command. */
  readonly hint?: string;
  /** Whether the same operation may succeed later without any changes. */
  readonly retryable?: boolean;
  readonly cause?: unknown;
}

/** Identifies every copy of {@link BeltError}. */
const brand: unique symbol = Symbol.for("beltkit.BeltError");

/** The only error class: what happened and to which object, a code to branch on, the next step, the cause. */
export class BeltError extends Error {
  override readonly name = "BeltError";
  readonly code: ErrorCode;
  readonly hint: string | undefined;
  readonly retryable: boolean;

  /** Errors from another copy of beltkit, such as one that a provider depends on, count as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    // biome-ignore lint/complexity/noThisInStatic: `this` may be a subclass, which is checked by its prototype
    if (this !== BeltError) return super[Symbol.hasInstance](value);
    return typeof value === "object" && value !== null && brand in value;
  }

  get [brand](): true {
    return true;
  }

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.hint = details.hint;
    this.retryable = details.retryable ?? false;
  }
}

/** Whether `error` is a BeltError and, if codes are given, has one of them. */
export function isBeltError(error: unknown, ...codes: readonly ErrorCode[]): error is BeltError {
  return error instanceof BeltError && (codes.length === 0 || codes.includes(error.code));
}

/** Whether an error of a system call has one of these names of errno(3). */
export function hasErrno(error: unknown, ...names: readonly string[]): boolean {
  return error instanceof Error && "code" in error && names.includes(String(error.code));
}

/** The message of anything thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Makes a switch over a union exhaustive: the compiler reports values that are not handled. */
export function assertNever(value: never): never {
  throw new BeltError("internal", `unexpected value ${JSON.stringify(value)}`);
}
