import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";
import { pathExists } from "../../util/fs/host-files.ts";
import { makePrivateFolder, type PrivateFolder } from "../../util/fs/private-folder.ts";
import { type PipedProcess, startPiped } from "../../util/process/child-processes.ts";
import { LineSplitter } from "../../util/text/lines.ts";
import { afterQuiet, awaitedGreeting, type OnWaiting } from "../waiting.ts";
import { LoginTrail } from "./login-trail.ts";
import { environmentOf, type OwnEnvironment, type OwnHost, sshArguments } from "./own-host.ts";
import { loginRefused } from "./refusal.ts";
import type { RefusedLogins } from "./refused-logins.ts";
import { noClient } from "./settings.ts";

/** How long the operator's ssh may take to log in, including all jump hosts and a touch of a token. */
const loginMs = 60_000;

/**
 * Runs its arguments until its input ends, as it does when this process is killed, and then removes the folder in `$0`. Otherwise ssh
 * would stay logged in for ever.
 */
const whileWeLive = `exec 3<&0 </dev/null
{ read -r _ <&3; rm -rf -- "$0"; kill -s KILL 0; } >/dev/null 2>&1 &
exec "$@" 3<&-`;

/** One login of the operator's own ssh, over which other processes open their channels; see ControlMaster in ssh_config(5). */
export interface Master extends AsyncDisposable {
  /** The path of its socket. */
  readonly socket: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The host key that ssh verified: its type and `SHA256:…`; absent if ssh did not report it. */
  readonly hostKey: { readonly type: string; readonly fingerprint: string } | undefined;
  /** Aborts when the connection ends. */
  readonly lost: AbortSignal;
}

/** The host to log in to, its name for messages, and whether to accept an unknown host key. */
export interface Login {
  readonly name: string;
  readonly host: OwnHost;
  readonly hostKeys: "strict" | "accept-new";
  /** The order of key exchanges, in place of the configured one. */
  readonly keyExchanges?: string | undefined;
}

/** What logging in needs from outside. */
export interface LoginContext {
  readonly clock: Clock;
  readonly env?: OwnEnvironment;
  /** Called when a host takes long. */
  readonly onWaiting?: OnWaiting;
  /** Absent if every login is tried. */
  readonly refusedLogins?: RefusedLogins | undefined;
}

/**
 * Logs in with the operator's own ssh: its configuration, agent, tokens, certificates, jump hosts and known hosts.
 *
 * @throws BeltError `ssh.host-key`, `ssh.auth-refused`, `ssh.unreachable`, `ssh.client`, `ssh.too-much`.
 */
export async function openMaster(login: Login, context: LoginContext, signal: AbortSignal): Promise<Master> {
  const folder = await makePrivateFolder();
  const env = environmentOf(context.env);
  const socket = `${folder.path}/ssh`;
  const order = login.keyExchanges === undefined ? [] : ["-o", `KexAlgorithms=${login.keyExchanges}`];
  const args = [...order, ...sshArguments(login.host, login.hostKeys, context.clock.answerTimeoutMs)];
  const argv = ["ssh", "-v", "-M", "-S", socket, "-N", "-o", "ControlPersist=no", ...args, "--", login.host.address];
  const program = startPiped({ argv: ["/bin/sh", "-c", whileWeLive, folder.path, ...argv], env });
  const { clock, onWaiting } = context;
  const { name: machine } = login;
  const until = clock.now() + loginMs;
  const wait = (): (() => void) => afterQuiet(clock, () => onWaiting?.({ machine, owes: watch.owes(), until }));
  let stopWaiting = wait();
  const onStep = (): void => {
    stopWaiting();
    stopWaiting = wait();
  };
  const watch = watchLogin(program, { machine, socket, onStep });
  const deadline = {
    ms: loginMs,
    what: () => `${machine} did not ${watch.owes()}`,
    code: "ssh.unreachable",
    hint: `See where the login stalls: ssh -v ${login.host.address}`,
  } as const;
  try {
    const said = await withDeadline(deadline, clock, signal, () => watch.outcome).finally(() => stopWaiting());
    const key = watch.hostKey();
    if (said) throw loginRefused({ ...login, shown: key && `${key.type} ${key.fingerprint}` }, said, watch.trail);
  } catch (error) {
    await end(program, folder);
    throw error;
  }
  return {
    socket,
    env,
    hostKey: watch.hostKey(),
    lost: watch.lost,
    [Symbol.asyncDispose]: () => end(program, folder),
  };
}

async function end(program: PipedProcess, folder: PrivateFolder): Promise<void> {
  program.kill();
  await program.ended.catch(() => {});
  await folder[Symbol.asyncDispose]();
}

/** The observed progress of an `ssh` login. */
export interface LoginWatch {
  /**
   * Resolves with undefined once ssh is logged in, or with its last messages if it gave up. Rejects with `ssh.client`,
   * `ssh.too-much`.
   */
  readonly outcome: Promise<readonly string[] | undefined>;
  /** The host key that ssh verified: its type and `SHA256:…`. */
  readonly hostKey: () => { readonly type: string; readonly fingerprint: string } | undefined;
  /** The host's pending step: the end of a sentence that begins with "did not" or "has yet to". */
  readonly owes: () => string;
  readonly trail: LoginTrail;
  /** Aborts when the connection ends. */
  readonly lost: AbortSignal;
}

/** ssh's message when a step is done, and the host's next step; jump hosts go through the same steps. */
const steps = [
  { says: /^debug1: (Connecting to|Executing proxy command)/, owes: "answer" },
  { says: /^debug1: Connection established/, owes: awaitedGreeting },
  { says: /^debug1: Remote protocol version/, owes: "finish the key exchange" },
  { says: /^debug1: SSH2_MSG_NEWKEYS received/, owes: "finish the SSH login" },
] as const;

/** How a shell ends if it does not find a program. */
const notFound = 127;

/** How much ssh may print until it is logged in: a few kilobytes are usual, and hosts add their own text. */
const mostBytes = 1024 ** 2;
/** How many user-facing lines are kept, and how much of each. */
const kept = { lines: 50, characters: 1000 } as const;

/** Reads the output of `ssh -v` during login; its debug lines are not shown to the user. `onStep` is called at each new step. */
export function watchLogin(
  program: PipedProcess,
  { machine, socket, onStep }: { readonly machine: string; readonly socket: string; readonly onStep: () => void },
): LoginWatch {
  const lost = new AbortController();
  const { promise, resolve, reject } = Promise.withResolvers<readonly string[] | undefined>();
  const lines = new LineSplitter();
  const said: string[] = [];
  const trail = new LoginTrail();
  let hostKey: ReturnType<LoginWatch["hostKey"]>;
  let owes = "answer";
  let greeting: string | undefined;
  let bytes = 0;
  const take = (line: string): void => {
    trail.take(line);
    const shown = /^debug1: Server host (?:key|certificate): (\S+) (SHA256:[^\s,]+)/.exec(line);
    // The jump hosts report on the same stream, before the host itself.
    if (shown?.[1] && shown[2])
      hostKey = { type: shown[1].replace("-cert-v01@openssh.com", ""), fingerprint: shown[2] };
    const next = steps.find(({ says }) => says.test(line))?.owes;
    if (next) {
      owes = next;
      onStep();
    }
    greeting ??= /^debug1: kex_exchange_identification: banner line 0: (.*)/.exec(line)?.[1]?.trim();
    if (greeting?.startsWith("HTTP/")) program.kill(); // both sides would wait for each other
    // A jump host prints this too, but only the host's own ssh creates the socket.
    if (/^debug1: Entering interactive session/.test(line))
      void pathExists(socket).then((isThere) => (isThere ? enter() : undefined), reject);
    if (isForPeople(line)) said.push(line.trim().slice(0, kept.characters));
    if (said.length > kept.lines) said.shift();
  };
  const enter = (): void => {
    bytes = Number.NEGATIVE_INFINITY; // from now on there is no limit, because nothing is kept
    resolve(undefined);
  };
  program.stderr.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > mostBytes) {
      reject(endless(machine));
      program.kill();
    } else lines.push(chunk).forEach(take);
  });
  program.stdout.resume();
  program.ended.then(
    (code) => {
      lines.flush().forEach(take);
      if (code === notFound) reject(noClient(new Error(said.at(-1))));
      else if (greeting && owes === steps[1].owes) resolve([`its first line is "${greeting.slice(0, 60)}"`]);
      else if (/ timed out$/.test(said.at(-1) ?? "")) resolve([`${said.at(-1)}: it did not ${owes}`]);
      else resolve(said.length > 0 ? said : ["ssh ended without a message"]);
      lost.abort();
    },
    (cause: unknown) => reject(noClient(cause)),
  );
  return { outcome: promise, hostKey: () => hostKey, owes: () => owes, trail, lost: lost.signal };
}

function isForPeople(line: string): boolean {
  return (
    line.trim() !== "" &&
    !/^(debug\d: |OpenSSH_|Authenticated to |Transferred: |Bytes per second|@+\s*$|Warning: Permanently)/.test(line)
  );
}

function endless(machine: string): BeltError {
  return new BeltError("ssh.too-much", `${machine} keeps sending data instead of accepting the login`, {
    hint: "Check what answers at that address and port: it does not behave like an SSH server.",
  });
}
