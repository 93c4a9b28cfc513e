import path from "node:path";
import type { Dependencies } from "../../../state/dependencies.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { credentialsIn, hidingCredentials } from "../../../util/credentials.ts";
import { BeltError } from "../../../util/errors.ts";
import { readTextIfThere } from "../../../util/fs/files.ts";
import { findProgram, pathExists, programFolders } from "../../../util/fs/host-files.ts";
import { naturalCompare } from "../../../util/ranges/natural-compare.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { nameOf } from "../spec.ts";
import type { StackFiles } from "../types.ts";
import { readEnvFile } from "./env-file.ts";
import { openRecorder, type Recorded } from "./recorder.ts";
import { hintFor } from "./refusals.ts";

/** What Docker's client makes of Compose files. */
export interface Converted {
  /** Sorted by name. */
  readonly objects: readonly Recorded[];
  readonly warnings: readonly string[];
  /** The credentials among the variables. */
  readonly credentials: readonly string[];
}

type Host = Pick<Dependencies, "clock" | "cwd" | "env" | "run">;

const mostEnvFileBytes = 2 ** 20;

/** Settings that would keep the client from the recorder. */
const connectionSettings = /^DOCKER_(?:CONTEXT|TLS|TLS_VERIFY|CERT_PATH|API_VERSION)$/;

/**
 * Runs `docker stack deploy` against a recorder, so that the specs are Docker's own. `docker stack config` makes no specs.
 *
 * @throws BeltError `usage.invalid` for a file that Docker refuses; `stack.no-client`.
 */
export async function convertStack(host: Host, stack: StackFiles, signal: AbortSignal): Promise<Converted> {
  requireStackName(stack.name);
  const docker = await findProgram("docker", programFolders(host.env));
  if (docker === undefined)
    throw new BeltError("stack.no-client", "Compose files are read by the docker client, and this host has none", {
      hint: "Install the client; it needs no engine. Debian 13: apt-get install docker-cli. Ubuntu, Debian 12: apt-get install docker.io. macOS: brew install docker.",
    });
  const env = await variablesOf(host, stack.envFiles ?? []);
  // The client cannot open a pipe that the shell gave to this process.
  const piped = stack.files.find((file) => /^\/dev\/(?:fd\/|stdin$)/.test(file));
  const stdin = piped === undefined ? (stack.stdin ?? "") : await readNamed(host, piped);
  // It reads the value of -c as a line of CSV.
  const files = stack.files.map((file) => `--compose-file="${file === piped ? "-" : file.replaceAll('"', '""')}"`);
  await using recorder = await openRecorder();
  const deploy = (...flags: readonly string[]) =>
    withDeadline({ ms: 60_000, what: "the docker client did not read the files" }, host.clock, signal, (inner) => {
      const login = stack.withRegistryAuth ? ["--with-registry-auth"] : [];
      const words = ["stack", "deploy", ...flags, "--resolve-image=never", ...login, ...files, stack.name];
      return host.run([docker, `--host=unix://${recorder.path}`, ...words], {
        signal: inner,
        env,
        stdin,
        cwd: host.cwd,
      });
    });
  const first = await deploy("--detach");
  const { code, stderr } = first.stderr.includes("unknown flag: --detach") ? await deploy() : first; // before 26
  const credentials = credentialsIn(env);
  const said = hidingCredentials(credentials)(stderr).split("\n").filter(Boolean);
  const place = stack.files.join(", ");
  const isEnvUnread = !stack.envFiles?.length && (await pathExists(path.join(host.cwd, ".env")));
  const unread = isEnvUnread ? ["A stack does not read .env by itself: to use it, add --env-file .env."] : [];
  if (code !== 0) {
    const refusal = said
      .filter((line) => !line.startsWith("Ignoring "))
      .slice(0, 12)
      .join("\n");
    throw new BeltError("usage.invalid", `${place}: ${refusal || "the docker client failed"}`, {
      hint: [hintFor(refusal), ...unread].join(" "),
    });
  }
  const objects = recorder.recorded.toSorted((a, b) => naturalCompare(nameOf(a.spec), nameOf(b.spec)));
  if (!objects.some(({ kind }) => kind === "service"))
    throw new BeltError("usage.invalid", `${place}: there are no services`, {
      hint: `To remove the stack: belt stack rm ${stack.name}`,
    });
  return { objects, warnings: [...said.map(visibleLine), ...unread], credentials };
}

/** @throws BeltError `usage.invalid` for a name that the swarm would refuse in the names of services. */
export function requireStackName(name: string): void {
  if (/^[a-z0-9][\w-]{0,60}$/i.test(name)) return;
  throw new BeltError("usage.invalid", `"${visibleLine(name)}" is not a name for a stack`, {
    hint: "Use up to 61 letters, digits, - and _, and begin with a letter or a digit.",
  });
}

async function variablesOf(host: Host, files: readonly string[]): Promise<Dependencies["env"]> {
  const shell = new Map(Object.entries(host.env));
  let values: ReadonlyMap<string, string> = new Map();
  for (const file of files) {
    const earlier = values;
    const text = await readNamed(host, file, mostEnvFileBytes);
    const own = readEnvFile(file, text, (name, above) => shell.get(name) ?? above.get(name) ?? earlier.get(name));
    values = new Map([...earlier, ...own]);
  }
  return Object.fromEntries([...values, ...shell].filter(([name]) => !connectionSettings.test(name)));
}

async function readNamed({ cwd }: Host, file: string, mostBytes?: number): Promise<string> {
  const text = await readTextIfThere(path.resolve(cwd, file), mostBytes, decodeText);
  if (text === undefined) throw new BeltError("usage.invalid", `there is no file ${file}`, { hint: "Check its path." });
  return text;
}
