/** The rotation of the SSH key on one machine. Each step can be repeated, and none is taken on trust. */
import { answerDeadlineMs, type ClusterContext, emit } from "../../core/context.ts";
import type { KeyPair, Machine } from "../../providers/provider.ts";
import { type Marker, markerFile, markerText, readMarker } from "../../providers/ssh/marker.ts";
import type { Connection } from "../../ssh/connection.ts";
import { fingerprintOf } from "../../ssh/public-key.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { editKeyLines } from "../access/key-lines.ts";
import { endLogins } from "./logins.ts";

/** Authorizes a key wherever one of the cluster's earlier keys is. @throws BeltError `ssh.*`, `machine.stopped` */
export async function addKey(
  context: ClusterContext,
  machine: Machine,
  key: KeyPair,
  signal: AbortSignal,
): Promise<void> {
  const { current, former } = await context.keyring.ssh();
  const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
  await context.lock.assertHeld();
  // The marker comes first: releasing the host removes the keys that it lists.
  if (machine.given)
    await changeMarker(connection, ({ keys }) => ({ keys: [...new Set([...keys, key.publicKey])] }), signal);
  const earlier = [...former, current].filter(({ publicKey }) => publicKey !== key.publicKey);
  await editKeyLines(connection, { how: "add", key, former: earlier }, signal);
}

/**
 * Logs in with the current key, removes the former ones over that login, and tries whether they still open the machine. Both logins offer a
 * key that works, since hosts ban addresses whose logins fail.
 *
 * @throws BeltError `ssh.auth-refused` if sshd takes its keys from elsewhere; `ssh.*`
 */
export async function removeFormerKeys(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<void> {
  const { keyring, sessions } = context;
  const { current, former } = await keyring.ssh();
  const [oldest = current.privateKey, ...others] = await keyring.otherKeysOf(machine);
  const newFirst = { privateKey: current.privateKey, otherKeys: [oldest, ...others] };
  await using connection = await sessions.fresh(machine, answerDeadlineMs, signal, newFirst);
  if (connection.otherKey !== undefined)
    throw keysElsewhere(context, machine, "does not accept the new SSH key", "add");
  await context.lock.assertHeld();
  await editKeyLines(connection, { how: "remove", key: current, former }, signal);
  const replaced = former.map(({ publicKey }) => fingerprintOf(publicKey));
  if (machine.given)
    await changeMarker(
      connection,
      ({ keys, replacedKeys = [] }) => ({
        keys: keys.filter((key) => !replaced.includes(fingerprintOf(key))),
        replacedKeys: [...new Set([...replacedKeys, ...replaced])],
      }),
      signal,
    );
  const oldFirst = { privateKey: oldest, otherKeys: [...others, current.privateKey] };
  await using trial = await sessions.fresh(machine, answerDeadlineMs, signal, oldFirst);
  if (trial.otherKey !== others.length)
    throw keysElsewhere(context, machine, "still accepts the old SSH key", "keep only");
}

function keysElsewhere({ folder }: ClusterContext, { name, user }: Machine, what: string, verb: string): BeltError {
  const settings = quoteCommand([
    "belt",
    "ssh",
    name,
    "--",
    `${user === "root" ? "" : "sudo "}sshd -T | grep authorizedkeys`,
  ]);
  return new BeltError("ssh.auth-refused", `${name} ${what}, although ~${user}/.ssh/authorized_keys was changed`, {
    hint: `See where sshd takes its keys from: ${settings}. There, ${verb} the key in ${folder.keys}/ssh.pub.`,
  });
}

async function changeMarker(
  connection: Connection,
  change: (marker: Marker) => Partial<Marker>,
  signal: AbortSignal,
): Promise<void> {
  const marker = await readMarker(connection, signal);
  const text = marker && markerText({ ...marker, ...change(marker) });
  if (marker && text && text !== markerText(marker)) await connection.writeFile(markerFile, text, 0o644, signal);
}

/** Ends the logins with these keys, and reports them. @throws BeltError `ssh.*` */
export async function endLoginsOn(
  context: ClusterContext,
  machine: Machine,
  keys: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { name, user } = machine;
  const end = async () => endLogins(await context.sessions.connect(machine, answerDeadlineMs, signal), keys, signal);
  // The way to this machine may have led through a login that was just ended on a jump host.
  const { ended, unknown } = await end().catch((error: unknown) => {
    if (!isBeltError(error, "ssh.closed")) throw error;
    return end();
  });
  const tell = (message: string): void => emit(context, { event: "note", machine: name, message });
  if (ended > 0) tell(`ended ${ended === 1 ? "1 open login" : `${ended} open logins`} with a removed key`);
  const kill = quoteCommand(["belt", "ssh", name, "--", ...(user === "root" ? [] : ["sudo"]), "kill", ...unknown]);
  if (unknown.length > 0)
    tell(`sshd's log does not name the key of some open logins, so they stay; to end them: ${kill}`);
}
