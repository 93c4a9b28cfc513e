import { once } from "node:events";
import { connect } from "node:net";
import { ProcessStream } from "../../ssh/openssh/process-stream.ts";
import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { pathExists } from "../../util/fs/host-files.ts";
import { startPiped } from "../../util/process/child-processes.ts";
import type { RunProcess } from "../../util/process/processes.ts";
import { inspecting } from "../../util/read-only.ts";
import { EngineCalls, type EngineOptions } from "./calls.ts";
import type { Dial } from "./dial.ts";

interface Host {
  readonly clock: Clock;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly run: RunProcess;
}

const name = "the local engine";

/** Where the docker client looks without a context. */
export const defaultAddress = "unix:///var/run/docker.sock";

/** The engine that the operator's docker client would use. @throws BeltError `engine.unreachable` */
export async function openLocalEngine(host: Host, signal: AbortSignal): Promise<EngineCalls> {
  return localEngineAt(host, await findLocalEngine(host, signal));
}

/** Its address: `DOCKER_HOST`, else that of the current context. @throws BeltError `engine.unreachable` if there is no client to ask. */
export async function findLocalEngine(host: Host, signal: AbortSignal): Promise<string> {
  return host.env["DOCKER_HOST"] || (await addressOfContext(host, signal));
}

/** A unix socket is opened directly; anything else through the docker client, which knows its TLS files and its ssh. */
export function localEngineAt(
  host: Host,
  address: string,
  limits: Pick<EngineOptions, "parallel" | "deadlineMs"> = {},
): EngineCalls {
  const overSocket: Dial = async (inner) => {
    const socket = connect(address.slice("unix://".length));
    await once(socket, "connect", { signal: inner }).catch((error: unknown) => {
      socket.destroy();
      throw error;
    });
    return socket;
  };
  const overClient: Dial = async () =>
    new ProcessStream(startPiped({ argv: ["docker", "system", "dial-stdio"], env: host.env }), (code, said) =>
      code === 0 ? undefined : new Error(said || `docker exited with code ${code}`),
    );
  return new EngineCalls({
    ...limits,
    name,
    dial: address.startsWith("unix://") ? overSocket : overClient,
    clock: host.clock,
  });
}

/** Rethrows an error of the local engine with a hint that fits: those of {@link EngineCalls} are for machines. */
export function asLocalFault(error: unknown): never {
  if (!isBeltError(error) || !/^(engine\.|internal)/.test(error.code)) throw error;
  throw unreachable(error.message, error);
}

async function addressOfContext({ clock, env, run }: Host, signal: AbortSignal): Promise<string> {
  const argv = ["docker", "context", "inspect", "--format", "{{.Endpoints.docker.Host}}"];
  const late = { ms: 20_000, what: "docker did not answer" };
  const { code, stdout, stderr } = await withDeadline(late, clock, signal, (inner) =>
    inspecting(() => run(argv, { env, signal: inner })),
  ).catch(async (cause: unknown) => {
    signal.throwIfAborted();
    // Without a client there are no contexts either.
    if (!isBeltError(cause, "timeout") && (await pathExists(defaultAddress.slice("unix://".length))))
      return { code: 0, stdout: defaultAddress, stderr: "" };
    throw unreachable(`cannot find ${name}: ${messageOf(cause)}`, cause);
  });
  if (code !== 0) throw unreachable(`cannot find ${name}: ${stderr.trim()}`);
  return stdout.trim();
}

function unreachable(message: string, cause?: unknown): BeltError {
  return new BeltError("engine.unreachable", message, {
    hint: "Check the local engine with docker version; DOCKER_HOST or the docker context selects it. A saved image needs no engine: belt push --input FILE",
    cause,
  });
}
