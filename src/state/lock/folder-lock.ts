import { z } from "zod";
import { sharedRead } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import {
  changedAt,
  createFileOnce,
  fileIdentity,
  type HeldFile,
  holdNewFile,
  movePath,
  nameOnce,
  readTextIfThere,
  removePath,
  untouchedFor,
} from "../../util/fs/files.ts";
import { pathExists } from "../../util/fs/host-files.ts";
import { bootId, isProcessHere, pidNamespace, processHasEnded, processStartTime } from "../../util/process/liveness.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { parseJson } from "../../util/text/json.ts";
import type { Claim, Holder, Lock, LockRequester, SeenLock } from "../store.ts";

const holderSchema = z.object({
  number: z.number().default(0),
  pid: z.number(),
  startTime: z.string(),
  boot: z.string(),
  host: z.string(),
  user: z.string(),
  command: z.string(),
  typed: z.string().optional(),
  since: z.string(),
});

/** How long a lock lasts after its last renewal, and how often it is renewed. */
export const expiryMs = 30_000;
const beatEveryMs = 5000;

/** How often a lock of a dead process may be taken over before giving up: another command may win the race each time. */
const takeoverAttempts = 5;

/**
 * Takes the cluster's lock: only one command at a time changes a cluster. The lock is a file. Its modification time is the last
 * renewal, and its owner checks the file's identity, not its name, to see whether it still holds the lock. A lock is taken over
 * immediately if its process has ended or this host has rebooted, and after {@link expiryMs} if its owner sleeps or its host does
 * not respond. A note reports the takeover.
 *
 * @throws BeltError `guard.lock`, naming the holder.
 */
export async function takeLock(file: string, claim: Claim, requester: LockRequester): Promise<Lock> {
  let number = claim.after + 1;
  if (isReadOnly()) return withoutFile(await describe(claim, number, requester));
  for (let attempt = 0; attempt < takeoverAttempts; attempt += 1) {
    const own = await describe(claim, number, requester);
    const held = await holdNewFile(file, `${JSON.stringify(own)}\n`, requester.clock.now());
    if (held) return keep(file, held, { own, requester });
    const identity = await fileIdentity(file);
    const seen = await readLock(file, requester);
    if (seen && (await isAlive(file, seen, requester))) throw new LockHeld(seen);
    if (seen) number = Math.max(number, seen.number + 1);
    if (identity !== undefined && (await removeAndReplace(file, identity, { own, requester })) && seen)
      reportTakeover(seen, requester);
  }
  throw new BeltError("guard.lock", "other commands keep taking the cluster's lock", {
    hint: "Try again in a moment.",
  });
}

/**
 * Another host's lock that looks recent may be in a folder that was just copied, so it is watched until it is renewed or has expired.
 */
async function isAlive(file: string, seen: SeenLock, requester: LockRequester): Promise<boolean> {
  if (seen.host === requester.hostname || seen.owner !== "alive") return seen.owner === "alive";
  const ms = expiryMs - ((await untouchedFor(file)) ?? expiryMs);
  const wait = { ms, everyMs: 500, what: `${seen.host} did not renew the cluster's lock` };
  const hasChanged = async (): Promise<boolean> => (await changedAt(file)) !== seen.beatMs;
  return (await poll(requester, wait, new AbortController().signal, hasChanged)) === true && (await pathExists(file));
}

/** The current lock; `undefined` if nobody holds it. */
export async function readLock(file: string, requester: LockRequester): Promise<SeenLock | undefined> {
  const holder = holderSchema.safeParse(parseJson(await readTextIfThere(file))).data; // nobody holds what no version wrote
  const beatMs = await changedAt(file);
  if (holder === undefined || beatMs === undefined) return undefined;
  // In one folder, the same host name with another boot means a reboot.
  if (holder.host === requester.hostname && (await processHasEnded(holder)))
    return { ...holder, beatMs, owner: "gone" };
  // In a folder that hosts share, `beatMs` may be from another host's clock: the file system tells the age then, if it can be written.
  const ageMs =
    holder.host === requester.hostname ? requester.clock.now() - beatMs : await untouchedFor(file).catch(() => 0);
  return { ...holder, beatMs, owner: (ageMs ?? 0) > expiryMs ? "silent" : "alive" };
}

/** Removes a lock, whoever holds it: its owner can change nothing more. */
export async function breakLock(file: string): Promise<void> {
  await removePath(file);
}

/** The lock of a dry run, which neither waits for another command nor holds one up. */
function withoutFile(holder: Holder): Lock {
  const nothing = async (): Promise<void> => {};
  const lost = new AbortController().signal;
  return { number: holder.number, holder, lost, assertHeld: nothing, [Symbol.asyncDispose]: nothing };
}

function keep(file: string, held: HeldFile, { own, requester }: { own: Holder; requester: LockRequester }): Lock {
  const { clock } = requester;
  const ended = new AbortController();
  const loss = new AbortController();
  const isInPlace = sharedRead(held.isInPlace); // every record of every machine asks
  const never = new AbortController().signal;
  const assertHeld = async (): Promise<void> => {
    if (!loss.signal.aborted && !(await isInPlace(never))) loss.abort(await lossOf(file, own, requester));
    loss.signal.throwIfAborted();
  };
  const beating = (async () => {
    for (;;) {
      await clock.sleep(beatEveryMs, ended.signal);
      await held.touch(clock.now());
      await assertHeld(); // detects a lost lock right after a sleep
    }
  })().catch(() => {}); // it ends with the lock
  return {
    number: own.number,
    holder: own,
    lost: loss.signal,
    assertHeld,
    [Symbol.asyncDispose]: async () => {
      if (ended.signal.aborted) return;
      ended.abort();
      await beating;
      if (await held.isInPlace()) await removePath(file);
      await held.close();
    },
  };
}

async function lossOf(file: string, { command }: Holder, requester: LockRequester): Promise<BeltError> {
  const now = await readLock(file, requester);
  const whose = now
    ? `\`${now.command}\` run by ${now.user} on ${now.host} holds it now`
    : "it was broken or has expired";
  return new BeltError("guard.lock", `\`${command}\` has lost the cluster's lock: ${whose}; nothing more was done`, {
    hint: "Check with: belt status. Then run the same command again.",
  });
}

async function describe({ command, typed }: Claim, number: number, requester: LockRequester): Promise<Holder> {
  return {
    number,
    pid: requester.pid,
    startTime: (await processStartTime(requester.pid)) ?? "",
    boot: await bootId(),
    pidNamespace: await pidNamespace(),
    host: requester.hostname,
    user: requester.username,
    command,
    typed,
    since: new Date(requester.clock.now()).toISOString(),
  };
}

/**
 * Removes a dead lock, but not one that another command has created since it was read. Only one command at a time may remove this
 * exact file; if that command dies, its right to do so expires like a lock.
 */
async function removeAndReplace(
  file: string,
  identity: string,
  { own, requester }: { readonly own: Holder; readonly requester: LockRequester },
): Promise<boolean> {
  const right = `${file}.${identity}.right`;
  if (!(await createFileOnce(right, `${JSON.stringify(own)}\n`, 0o600))) {
    const other = await readLock(right, requester);
    if (other && other.owner !== "alive") await removePath(right);
    return false;
  }
  const aside = `${file}.${identity}.stale`;
  try {
    if ((await fileIdentity(file)) !== identity || !(await movePath(file, aside))) return false;
    // Its owner may have woken up in between, and released it to another.
    const isIt = (await fileIdentity(aside)) === identity;
    if (!isIt) await nameOnce(aside, file);
    return isIt;
  } finally {
    await removePath(aside);
    await removePath(right);
  }
}

function reportTakeover({ command, user, host, pid, owner, beatMs }: SeenLock, { emit, clock }: LockRequester): void {
  const why =
    owner === "gone" ? "which ended without releasing it" : `last active at ${new Date(beatMs).toISOString()}`;
  const message = `took over the lock of \`${command}\` run by ${user} on ${host} (process ${pid}), ${why}`;
  emit({ event: "note", at: clock.now(), message });
}

/** Whether the process that holds a lease in the swarm is known to have ended. Only processes of this host can be checked. */
export async function hasEnded(
  holder: Pick<Holder, "host" | "boot" | "pid" | "pidNamespace" | "startTime">,
  { hostname }: Pick<LockRequester, "hostname">,
): Promise<boolean> {
  return (await isProcessHere(holder, hostname)) && (await processHasEnded(holder));
}

/** Another command has the lock. */
export class LockHeld extends BeltError {
  readonly holder: Pick<Holder, "command" | "user" | "host" | "since"> & { readonly pid?: number };
  /** What the holder has, if that is not the whole cluster. */
  readonly part: { readonly name: string; isReleased(signal: AbortSignal): Promise<boolean> } | undefined;

  constructor(holder: LockHeld["holder"], part?: LockHeld["part"]) {
    const process = holder.pid === undefined ? "" : ` (process ${holder.pid})`;
    super(
      "guard.lock",
      `${part?.name ?? "the cluster"} is locked: \`${holder.command}\` run by ${holder.user} on ${holder.host}${process} has been changing ${part ? "it" : "this cluster"} since ${holder.since}`,
      {
        hint: `Wait for that command to finish (--wait-for-lock 10m waits for you), or stop it on its host; nothing was changed here.${part ? "" : " Details: belt lock show"}`,
      },
    );
    this.holder = holder;
    this.part = part;
  }
}
