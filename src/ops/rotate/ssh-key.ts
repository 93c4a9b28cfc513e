import { type ClusterContext, emit, providerNames } from "../../core/context.ts";
import { managerOrNone } from "../../core/observe/leader.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { noStanding, resourceScope } from "../../core/resources/scope.ts";
import { resealRevisions } from "../../core/shared/revision.ts";
import type { Machine } from "../../providers/provider.ts";
import { kindsOf } from "../../providers/resources/shared.ts";
import type { OwnHost } from "../../ssh/openssh/own-host.ts";
import { fingerprintOf } from "../../ssh/public-key.ts";
import { pendingOf, withPending } from "../../state/keys/rotations.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";
import { isOurs } from "../access/survey.ts";
import { editOnJumpHost, jumpHostsWithKey } from "./jump-hosts.ts";
import { type KeyRotation, noteReplaced, onMachine, requireOwner, type Stepping } from "./key-rotation.ts";
import { addKey, endLoginsOn, removeFormerKeys } from "./machine-key.ts";

/** How many machines are worked on at a time. */
export const maxAtOnce = 64;

/** Replaces the cluster's SSH key. */
export const sshKey: KeyRotation = async ({ context, request, observed }, signal) => {
  await requireOwner(context, "that key");
  const machines = [...machinesIn(observed).values()].filter(isOurs);
  const names = (isRunning: boolean) =>
    machines.flatMap(({ name, state }) => ((state.kind === "running") === isRunning ? name : []));
  const [running, off] = [names(true), names(false)];
  if (running.length === 0)
    throw new BeltError("ssh.unreachable", `no machine of ${context.spec.name} can be reached`, {
      hint: "See why: belt status",
    });
  const hops = await jumpHostsWithKey(context, machines, signal);
  const places = [compressNames(running), ...hops.map(({ address }) => `the jump host ${address}`)].join(" and ");
  const what = [
    `Add a new key on ${places}, log in with it, then remove the old one. Exports with the old key stop working.`,
    request.now ? "End the open logins with the old key." : "Open logins stay; --revoke-now ends them.",
    ...(off.length > 0
      ? [`${subject(off, "is off or unreachable, and keeps", "are off or unreachable, and keep")} the old key for now.`]
      : []),
  ];
  return { what, run: (step, inner) => replace(context, { ...step, machines, hops, now: request.now }, inner) };
};

interface Replacing extends Stepping {
  readonly machines: readonly Machine[];
  readonly hops: readonly OwnHost[];
  readonly now: boolean | undefined;
}

/**
 * All machines get the new key before it takes the old one's place on this disk: OpenSSH knows only that file, and may need it for a jump
 * host on the way to any of them.
 */
async function replace(context: ClusterContext, replacing: Replacing, signal: AbortSignal): Promise<boolean> {
  const { keyring, spec, id, journal } = context;
  const { machines, hops, results, now } = replacing;
  /** Resolves with the machines on which the work has passed. */
  const each = async (some: readonly Machine[], detail: string, work: (machine: Machine) => Promise<unknown>) => {
    const settled = await mapBounded(some, maxAtOnce, (machine) =>
      onMachine(context, { results, machine: machine.name, phase: "access" }, async () => {
        await work(machine);
        return { effect: "changed", detail };
      }),
    );
    signal.throwIfAborted();
    for (const one of settled) if (one.status === "rejected") throw one.reason;
    return some.filter((_, index) => settled[index]?.status === "fulfilled" && settled[index].value);
  };

  const { current, next } = await keyring.ssh();
  if (next === current) await keyring.switchSshKey(); // it was cut off
  const before = await keyring.ssh();
  const from = await replacing.begin(fingerprintOf(before.current.publicKey));
  const isSwitched = from !== fingerprintOf(before.current.publicKey);
  const key = isSwitched ? before.current : await keyring.prepareSshKey(`belt-${spec.name}-${id.slice(0, 8)}`);
  const former = [...before.former, before.current].filter(({ publicKey }) => publicKey !== key.publicKey);
  for (const hop of hops) await editOnJumpHost(context, hop, { how: "add", key, former }, signal);
  const added = await journal.around("rotate", "new SSH key", () =>
    each(machines, "has the new key", (machine) =>
      machine.state.kind === "stopped" ? Promise.reject(isOff(machine)) : addKey(context, machine, key, signal),
    ),
  );
  if (added.length === 0) return false;

  results.changed = true;
  const ended = now ? former.map(({ publicKey }) => fingerprintOf(publicKey)) : [];
  await keyring.update((record) =>
    withPending(record, machines, ({ sshKey = from, logins = [] }) => ({
      sshKey,
      ...(ended.length > 0 && { logins: [...new Set([...logins, ...ended])] }),
    })),
  );
  await keyring.switchSshKey();
  const done = await journal.around("rotate", "old SSH key", () =>
    each(added, "accepts only the new key", (machine) => removeFormerKeys(context, machine, signal)),
  );
  await keyring.update((record) => withPending(record, done, () => ({ sshKey: undefined })));
  for (const hop of hops) await editOnJumpHost(context, hop, { how: "remove", key, former }, signal);
  await follow(context, signal);
  await noteReplaced(context, "ssh", { from }, signal);

  const record = await keyring.rotations();
  const loginsOf = (machine: Machine) => pendingOf(record, machine)?.logins ?? [];
  const open = done.filter((machine) => loginsOf(machine).length > 0);
  const closed = await each(open, "has no login with an old key", (one) =>
    endLoginsOn(context, one, loginsOf(one), signal),
  );
  if (closed.length > 0) await keyring.update((later) => withPending(later, closed, () => ({ logins: undefined })));
  return true;
}

function isOff({ name }: Machine): BeltError {
  return new BeltError("machine.stopped", `${name} is stopped, and keeps the old keys`, {
    hint: `The next change that reaches it replaces them, such as: ${quoteCommand(["belt", "start", name])}`,
  });
}

/** Gives the new key to what else depends on it: the clouds that store its public half, and the file that is published for watchers. */
async function follow(context: ClusterContext, signal: AbortSignal): Promise<void> {
  const { fleet, spec, journal, keyring } = context;
  if (spec.watch) {
    const manager = await managerOrNone(context, signal);
    if (manager) await resealRevisions(context, manager, signal);
    else
      emit(context, {
        event: "note",
        message: "no manager answers, so watchers cannot read their file until the next belt up",
      });
  }
  const replacedKeys = (await keyring.ssh()).former.map(({ publicKey }) => publicKey);
  for (const provider of providerNames(spec)) {
    const stored = kindsOf((await fleet.open(provider)).provider).find(({ kind }) => kind === "key");
    const scope = { ...resourceScope(context, provider, noStanding), replacedKeys };
    if (stored) await journal.around("share", provider, () => stored.ensure(scope, signal));
  }
}
