import path from "node:path";
import { Readable } from "node:stream";
import { z } from "zod";
import type { EngineContext } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import type { StreamReply } from "../../swarm/api/http.ts";
import { text } from "../../swarm/api/values.ts";
import { IdleDeadline } from "../../util/async/idle-deadline.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { kindOf, packArchive, unpackArchive } from "../../util/fs/archives.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { parseJson } from "../../util/text/json.ts";
import { containerPath, enterTask, type NamedTask } from "./select.ts";

/** What to copy. If `to` is a folder, the copy goes into it; a `from` that ends with `/.` means the contents of that folder. */
export interface TaskCopyOptions {
  readonly from: string;
  readonly to: string;
}

/** The result of a copy. */
export interface TaskCopy {
  /** The task's name. */
  readonly task: string;
  /** Where the copy is. */
  readonly path: string;
  /** What was left out: devices, pipes, links that lead out of the copy, and what secrets, configs and `tmpfs` mounts hold. */
  readonly skipped: readonly string[];
}

type Copy = TaskCopyOptions & { readonly name: string };

const idleMs = 60_000;
const { posix } = path;

/** Copies a file or folder from a task to this host. The target changes only after all of it has arrived. */
export async function copyFromTask(
  context: EngineContext,
  swarm: OpenSwarm,
  { name, from, to }: Copy,
  signal: AbortSignal,
): Promise<TaskCopy> {
  const { task, session } = await enterTask(context, swarm, name, signal);
  using idle = new IdleDeadline(
    { ms: idleMs, what: `the copy from ${task.nodeName} made no progress` },
    context.deps.clock,
    signal,
  );
  const wanted = posix.resolve("/", from);
  const source = await statIn(session.calls, task, wanted, idle.signal);
  const hidden = await hiddenPaths(swarm, task, [wanted, source?.path], signal);
  if (!source) throw noSuchPath(`${task.name} has no ${wanted}`);
  if (source.path === "/")
    throw new BeltError("usage.invalid", "the root folder / cannot be copied", {
      reason: "unsupported",
      hint: "Name a file or folder below it.",
    });
  const local = path.resolve(context.deps.cwd, to);
  const isInto = (await kindOf(local)) === "folder";
  if (!isInto && !source.isFolder && to.endsWith("/")) throw noSuchPath(`there is no folder ${to}`);
  // The name is the user's, never the archive's.
  const target = isInto && !meansContents(from) ? path.join(local, posix.basename(wanted)) : local;
  const { body } = await session.calls.open({ method: "GET", path: archivePath(task, source.path) }, idle.signal);
  const skipped = await unpackArchive(moving(body, idle, task), { root: posix.basename(source.path), target });
  const below = hidden.filter((one) => isWithin(one, source.path));
  const empty = below.map((one) => posix.relative(posix.dirname(source.path), one));
  return { task: task.name, path: target, skipped: [...skipped, ...empty] };
}

/** Copies a file or folder from this host into a task, where root owns it. */
export async function copyToTask(
  context: EngineContext,
  swarm: OpenSwarm,
  { name, from, to }: Copy,
  signal: AbortSignal,
): Promise<TaskCopy> {
  const local = path.resolve(context.deps.cwd, from);
  const kind = await kindOf(local);
  if (kind !== "file" && kind !== "folder") throw noSuchPath(`there is no file or folder ${from}`);
  const { task, session } = await enterTask(context, swarm, name, signal);
  using idle = new IdleDeadline(
    { ms: idleMs, what: `the copy to ${task.nodeName} made no progress` },
    context.deps.clock,
    signal,
  );
  const wanted = posix.resolve("/", to);
  const there = await statIn(session.calls, task, wanted, idle.signal);
  await hiddenPaths(swarm, task, [wanted, there?.path], signal);
  if (!there?.isFolder && kind === "file" && to.endsWith("/")) throw noSuchPath(`${task.name} has no folder ${to}`);
  const [folder, root] = there?.isFolder
    ? [there.path, meansContents(from) ? "." : path.basename(local)]
    : [posix.dirname(there?.path ?? wanted), posix.basename(there?.path ?? wanted)];
  if (!there && !(await statIn(session.calls, task, folder, idle.signal))?.isFolder)
    throw noSuchPath(`${task.name} has no folder ${folder}`);
  const body = Readable.from(moving(packArchive(local, root), idle, task), { objectMode: false });
  const put = `${archivePath(task, folder)}&noOverwriteDirNonDir=1`;
  const headers = { "content-type": "application/x-tar" };
  try {
    (await session.calls.open({ method: "PUT", path: put, headers, body }, idle.signal)).body.destroy();
  } finally {
    body.destroy();
  }
  return { task: task.name, path: posix.join(folder, root), skipped: [] };
}

const references = z.array(z.object({ File: z.object({ Name: text }).nullish() })).nullish();
const mountsSchema = z.object({
  Spec: z.object({
    ContainerSpec: z.object({
      Secrets: references,
      Configs: references,
      Mounts: z.array(z.object({ Type: text, Target: text })).nullish(),
    }),
  }),
});

/**
 * The paths of a task that the engine's copies do not see: they would silently read an empty file, or write below the mount.
 *
 * @throws BeltError `usage.invalid` if one of the `named` paths is such a one.
 */
async function hiddenPaths(
  { calls }: OpenSwarm,
  task: NamedTask,
  named: readonly (string | undefined)[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { Spec } = await calls.get(`/tasks/${encodeURIComponent(task.id)}`, mountsSchema, signal);
  const { Secrets, Configs, Mounts } = Spec.ContainerSpec;
  const files = (list: typeof Secrets, folder: string): readonly string[] =>
    (list ?? []).flatMap(({ File }) => (File ? posix.resolve(folder, File.Name) : []));
  const inMemory = (Mounts ?? []).flatMap(({ Type, Target }) => (Type === "tmpfs" ? posix.resolve("/", Target) : []));
  const hidden = [...files(Secrets, "/run/secrets"), ...files(Configs, "/"), ...inMemory, "/dev", "/proc", "/sys"];
  const refused = named.find((file) => file !== undefined && hidden.some((one) => isWithin(file, one)));
  if (refused === undefined) return hidden;
  throw new BeltError(
    "usage.invalid",
    `the engine cannot copy ${refused}: it is in a secret, a config or an in-memory mount, which docker cp cannot access`,
    {
      reason: "unsupported",
      hint: `Use a command in the task, such as: ${quoteCommand(["belt", "exec", task.name, "--", "cat", refused])}`,
    },
  );
}

function isWithin(file: string, folder: string): boolean {
  return file === folder || file.startsWith(`${folder}/`);
}

function meansContents(from: string): boolean {
  return /(^|\/)\.\/*$/.test(from);
}

function archivePath(task: NamedTask, file: string): string {
  return `${containerPath(task)}/archive?path=${encodeURIComponent(file)}`;
}

/** Passes chunks on, and keeps the deadline from passing while they come. */
async function* moving(
  chunks: AsyncIterable<Uint8Array>,
  idle: IdleDeadline,
  task: NamedTask,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of chunks) {
      idle.restart();
      yield chunk;
    }
  } catch (cause) {
    idle.signal.throwIfAborted();
    if (isBeltError(cause)) throw cause;
    throw new BeltError("engine.unreachable", `the connection to ${task.nodeName} broke during the copy`, { cause });
  }
}

const statSchema = z.object({ mode: z.number(), linkTarget: text });

/** The bit of Go's `FileMode` for a folder. */
const folderBit = 2 ** 31;

/** What a path in a container is, after links; `undefined` if there is nothing. */
async function statIn(
  calls: EngineCalls,
  task: NamedTask,
  file: string,
  signal: AbortSignal,
): Promise<{ readonly path: string; readonly isFolder: boolean } | undefined> {
  const stat = async (at: string): Promise<z.output<typeof statSchema>> => {
    const reply: StreamReply = await calls.open({ method: "HEAD", path: archivePath(task, at) }, signal);
    reply.body.destroy();
    const json = Buffer.from(String(reply.headers["x-docker-container-path-stat"]), "base64").toString();
    const { data } = statSchema.safeParse(parseJson(json));
    if (!data) throw new BeltError("engine.unfit", `${task.nodeName}: cannot read what the engine says about ${at}`);
    return data;
  };
  try {
    const first = await stat(file);
    const real = posix.resolve("/", first.linkTarget || file); // the engine has followed all links to get there
    return { path: real, isFolder: (first.linkTarget ? await stat(real) : first).mode >= folderBit };
  } catch (error) {
    if (isBeltError(error, "engine.missing")) return undefined;
    throw error;
  }
}

function noSuchPath(message: string): BeltError {
  return new BeltError("usage.invalid", message, {
    reason: "missing-file",
    hint: "Check the path. Paths in a task are relative to the container's root, not its working directory.",
  });
}
