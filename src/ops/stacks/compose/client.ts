import path from "node:path";
import { z } from "zod";
import type { Dependencies } from "../../../state/dependencies.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { BeltError } from "../../../util/errors.ts";
import { fileIdentity, writeFileAtomic } from "../../../util/fs/files.ts";
import { findProgram, programFolders } from "../../../util/fs/host-files.ts";
import { inspecting } from "../../../util/read-only.ts";
import { parseJson } from "../../../util/text/json.ts";
import type { StackFiles } from "../types.ts";
import { openRecorder, type Recorded } from "./recorder.ts";
import { peek, type Sources } from "./sources.ts";
import { withVersion } from "./version.ts";

/** What running the client takes of this host. */
export type Host = Pick<Dependencies, "clock" | "cwd" | "env" | "run">;

/** This host, with the path of its docker client. */
export type Client = Host & { readonly docker: string };

/** How the client ended, and what it would have created. */
export interface Answer {
  readonly isAccepted: boolean;
  readonly stderr: string;
  readonly recorded: readonly Recorded[];
}

/** Settings that would keep the client from the recorder. */
const connectionSettings = /^DOCKER_(?:CONTEXT|TLS|TLS_VERIFY|CERT_PATH|API_VERSION)$/;

/** What the loader, the C library, Go, the client, or a script that stands in for it or for a credential helper may obey. */
const processSettings = new RegExp(
  [
    "^(?:LD|DYLD|GLIBC|GCONV|MALLOC|LC|RES|DOCKER|OTEL|GRPC|SSL|OPENSSL|SSH|XDG|DBUS|SNAP|BASH|PASSWORD_STORE)_",
    "^(?:PYTHON|PERL|RUBY|GO[A-Z]+$)",
    "^(?:PATH|HOME|TMPDIR|IFS|PS4|SHELLOPTS|BASHOPTS|LOCPATH|NLSPATH|HOSTALIASES|GNUPGHOME|NODE_OPTIONS|NODE_PATH)$",
    "_(?:PROXY|proxy)$",
  ].join("|"),
);

/** Before the name of a variable that the client may substitute, but must not obey. */
const disguise = "WITHHELD_BY_BELT_";

/** The variable with the folder of the stand-ins. */
export const standInFolder = "STAND_INS_OF_BELT";

/** The path of the docker client. @throws BeltError `stack.no-client` */
export async function findClient({ env }: Host): Promise<string> {
  const docker = await findProgram("docker", programFolders(env));
  if (docker !== undefined) return docker;
  throw new BeltError(
    "stack.no-client",
    "belt needs the docker client to read Compose files, and it is not installed on this host",
    {
      hint: "Install the client; it needs no engine. Debian 13: apt-get install docker-cli. Ubuntu, Debian 12: apt-get install docker.io. macOS: brew install docker.",
    },
  );
}

/** Runs `docker stack deploy` against a recorder. A client that insists on a version gets copies of the files with one. */
export async function askClient(
  host: Client,
  stack: Pick<StackFiles, "name" | "withRegistryAuth">,
  sources: Sources,
  signal: AbortSignal,
): Promise<Answer> {
  const answer = await record(host, stack, sources, signal);
  if (!answer.stderr.includes("unsupported Compose file version: 1.0")) return answer;
  return await record(host, stack, { ...sources, files: await Promise.all(sources.files.map(withVersion)) }, signal);
}

/**
 * The client takes variables only from its own environment, so those that would also steer it get another name there, and in
 * copies of the files.
 */
async function record(
  host: Client,
  stack: Pick<StackFiles, "name" | "withRegistryAuth">,
  sources: Sources,
  signal: AbortSignal,
): Promise<Answer> {
  const isWithheld = (name: string): boolean =>
    connectionSettings.test(name) ||
    (host.env[name] === undefined && processSettings.test(name) && name !== "DOCKER_AUTH_CONFIG");
  const withheld = new Map([...sources.variables].filter(([name]) => isWithheld(name)));
  const undisguised = (text: string): string => text.replaceAll(disguise, "");
  await using recorder = await openRecorder(undisguised, withheld);
  const env = Object.fromEntries(
    [...sources.variables].map(([name, value]) => [isWithheld(name) ? disguise + name : name, value]),
  );
  const folder = path.dirname(recorder.path);
  env[standInFolder] = folder;
  for (const name of sources.standIns ?? []) await writeFileAtomic(path.join(folder, name), name, 0o600);
  const needsCopies = sources.files.some(
    ({ text = "", isEdited }) => isEdited || disguised(text, (name) => withheld.has(name)) !== text,
  );
  const { files, ...options } = needsCopies
    ? await withCopies(host, sources, { env, withheld, folder })
    : {
        files: sources.files.map(({ argument }) => argument),
        stdin: sources.files.find(({ argument }) => argument === "-")?.text ?? "",
        cwd: host.cwd,
        env,
      };
  // It reads the value of -c as a line of CSV.
  const named = files.map((file) => `--compose-file="${file.replaceAll('"', '""')}"`);
  const login = stack.withRegistryAuth ? ["--with-registry-auth"] : [];
  const logins = stack.withRegistryAuth ? await loginsIn(host, withheld.get("DOCKER_CONFIG")) : undefined;
  if (logins) await writeFileAtomic(path.join(folder, "config.json"), JSON.stringify(logins), 0o600);
  const client = [host.docker, `--host=unix://${recorder.path}`, ...(logins ? [`--config=${folder}`] : [])];
  const deploy = (...flags: readonly string[]) =>
    withDeadline(
      { ms: 60_000, what: "the docker client did not finish reading the Compose files" },
      host.clock,
      signal,
      (inner) => {
        const words = ["stack", "deploy", ...flags, "--resolve-image=never", ...login, ...named, stack.name];
        return inspecting(() => host.run([...client, ...words], { ...options, signal: inner })); // it talks only to the recorder
      },
    );
  const first = await deploy("--detach");
  const { code, stderr } = first.stderr.includes("unknown flag: --detach") ? await deploy() : first; // before 26
  return { isAccepted: code === 0, stderr: undisguised(stderr), recorded: recorder.recorded };
}

const helperName = z.string().regex(/^[\w.-]*$/);
const loginsSchema = z
  .object({ auths: z.unknown(), credsStore: helperName, credHelpers: z.record(z.string(), helperName) })
  .partial()
  .refine((logins) => Object.keys(logins).length > 0);

/** The logins of the DOCKER_CONFIG that an env file names. The rest of it could make the client run any program. */
async function loginsIn({ cwd }: Host, folder: string | undefined): Promise<object | undefined> {
  if (!folder) return undefined;
  return loginsSchema.safeParse(parseJson(await peek(path.resolve(cwd, folder, "config.json")))).data;
}

interface Call {
  readonly files: readonly string[];
  readonly stdin: string;
  readonly cwd: string;
  readonly env: Host["env"];
}

/** The first copy goes through standard input, in the folder of its original, so that relative paths mean what they did. */
async function withCopies(
  host: Host,
  sources: Sources,
  {
    env,
    withheld,
    folder,
  }: Pick<Call, "env"> & { readonly withheld: ReadonlyMap<string, string>; readonly folder: string },
): Promise<Call> {
  const texts = sources.files.map(({ name, text }) => {
    if (text !== undefined) return disguised(text, (one) => one === "PWD" || withheld.has(one));
    throw new BeltError("usage.invalid", `${name} is missing, empty or not a text file`, {
      reason: "missing-file",
      hint: "Check its path.",
    });
  });
  const files = texts.map((_, index) => (index === 0 ? "-" : path.join(folder, `${index}.yml`)));
  for (const [index, file] of files.entries()) if (index > 0) await writeFileAtomic(file, texts[index] ?? "", 0o600);
  // The client spells the paths of bind mounts as PWD does, with its symbolic links.
  const { PWD = host.cwd } = env;
  const [spelled, real] = await Promise.all([PWD, host.cwd].map((one) => fileIdentity(one).catch(() => undefined)));
  const cwd = path.resolve(host.cwd, spelled === real ? PWD : "", sources.folder);
  return { files, stdin: texts[0] ?? "", cwd, env: { ...env, PWD: cwd, [`${disguise}PWD`]: env["PWD"] } };
}

function disguised(text: string, isChosen: (name: string) => boolean): string {
  return text.replace(/\$\$|(\$\{?)(\w+)/g, (whole: string, start?: string, name = "") =>
    isChosen(name) ? start + disguise + name : whole,
  );
}
