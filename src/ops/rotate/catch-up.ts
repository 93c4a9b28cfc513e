import { answerDeadlineMs, type ClusterContext, emit } from "../../core/context.ts";
import { reading } from "../../core/hosts/engine/configure-engine.ts";
import { authorityFile } from "../../core/hosts/steps/paths.ts";
import { decodedField, field, mustRunScript } from "../../core/hosts/steps/script.ts";
import type { Machine } from "../../providers/provider.ts";
import { type Pending, pendingOf, withPending } from "../../state/keys/rotations.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { applyTo } from "../access/keep-access.ts";
import { knownOperators } from "../access/operators.ts";
import { keysOn } from "../access/survey.ts";
import { addKey, endLoginsOn, removeFormerKeys } from "./machine-key.ts";
import { maxAtOnce } from "./ssh-key.ts";
import { handOver } from "./watchers.ts";

/**
 * Finishes rotations on the machines that a command has reached, under its lock. It restarts no engine, which the user has not agreed to.
 * A failure is a note, since the command's own work is done.
 */
export async function catchUp(context: ClusterContext, signal: AbortSignal): Promise<void> {
  const { keyring, sessions, journal } = context;
  const reached = [...keyring.reached.values()].filter(({ machine }) => sessions.has(machine));
  // Until an interrupted rotation has switched to its new key, the old one is the one to keep.
  const mayFinish = (await keyring.ssh()).next === undefined;
  const record = await keyring.rotations();
  await mapBounded(mayFinish ? reached : [], maxAtOnce, async ({ machine, lacksKey }) => {
    const tell = (message: string): void => emit(context, { event: "note", machine: machine.name, message });
    const pending = pendingOf(record, machine) ?? { id: machine.id };
    const done = (part: Partial<Pending>) => keyring.update((now) => withPending(now, [machine], () => part));
    try {
      if (lacksKey || pending.sshKey || pending.logins) {
        await journal.around("rotate", machine.name, () => replaceKey(context, machine, pending, signal));
        await done({ sshKey: undefined, logins: undefined });
        tell("finished the rotation of the SSH key: the old one is refused now");
      }
      if (pending.certificates && (await trustsOurs(context, machine, signal))) await done({ certificates: undefined });
      if (pending.watcher) {
        await handOver(context, machine, signal);
        tell("its watcher runs with the new keys");
      }
    } catch (error) {
      if (!isBeltError(error, "interrupted")) tell(`a rotation is still unfinished here: ${messageOf(error)}`);
    }
  });
  keyring.reached.clear();
  signal.throwIfAborted();
}

async function replaceKey(
  context: ClusterContext,
  machine: Machine,
  { logins }: Pending,
  signal: AbortSignal,
): Promise<void> {
  const operators = (await knownOperators(context)).operators.filter(({ ended }) => ended);
  if (operators.length > 0) {
    const keys = await keysOn(context, machine, { operators, ms: answerDeadlineMs }, signal);
    await applyTo(context, { ...keys, machine }, operators, signal);
  }
  const { current, former } = await context.keyring.ssh();
  if (former.length > 0) {
    await addKey(context, machine, current, signal);
    await removeFormerKeys(context, machine, signal);
  }
  if (logins) await endLoginsOn(context, machine, logins, signal);
}

/** Whether a machine's engine has read the current CA. */
async function trustsOurs(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<boolean> {
  if (context.spec.engine.api === "off") return true;
  const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
  const text = `say authority "$(base64 -w0 ${authorityFile})"\n${reading.text}`;
  const fields = await mustRunScript(connection, { title: "read which CA the engine trusts", text }, signal);
  const { certificatePem } = await context.keyring.authority();
  return decodedField(fields, "authority") === certificatePem && field(fields, "applied") !== "no";
}
