import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { makePrivateFolder, type PrivateFolder } from "../../util/fs/private-folder.ts";
import { type PipedProcess, startPiped } from "../../util/process/piped-processes.ts";
import { afterQuiet, type OnWaiting } from "../waiting.ts";
import { environmentOf, type OwnEnvironment, type OwnHost, sshArguments } from "./own-host.ts";
import { loginRefused } from "./refusal.ts";
import { watchLogin } from "./watch-login.ts";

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
}

/** What logging in needs from outside. */
export interface LoginContext {
  readonly clock: Clock;
  readonly env?: OwnEnvironment;
  /** Called when a host takes long. */
  readonly onWaiting?: OnWaiting;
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
  const words = sshArguments(login.host, login.hostKeys);
  const argv = ["ssh", "-v", "-M", "-S", socket, "-N", "-o", "ControlPersist=no", ...words, "--", login.host.address];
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
    hint: `Check where it stops: ssh -v ${login.host.address}`,
  } as const;
  try {
    const said = await withDeadline(deadline, clock, signal, () => watch.outcome).finally(() => stopWaiting());
    const key = watch.hostKey();
    if (said) throw loginRefused({ ...login, shown: key && `${key.type} ${key.fingerprint}` }, said);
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
