import { z } from "zod";
import { withDeadline } from "../../util/async/deadline.ts";
import { waitFor, withProgress } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { parseJson } from "../../util/text/json.ts";
import { linesIn } from "../../util/text/lines.ts";
import type { ImageInfo } from "../image-info.ts";
import type { ImageStore } from "../provider.ts";
import {
  containersOf,
  labelsSchema,
  plainHostConfig,
  putFiles,
  recordIn,
  removeContainer,
  runToEnd,
} from "./containers.ts";
import { type OuterEngine, unlessGone } from "./engine.ts";
import { labelsOf } from "./labels.ts";
import { imageNames } from "./options.ts";
import { recipe, tagOf } from "./recipe.ts";
import { aptProxy, identityOf } from "./seed.ts";

const [, bare] = imageNames;

/** How long a pull, a build, or the wait for another command's build may take, in milliseconds. */
const buildMs = 30 * 60_000;

const imageSchema = z.object({ Size: z.number(), Created: z.string(), Config: z.object({ Labels: labelsSchema }) });

/** The images of machines, built on the engine from this base. */
export function openImages(engine: OuterEngine, base: string): ImageStore {
  const inspect = (tag: string, signal: AbortSignal) =>
    unlessGone(engine.get(`/images/${tag}/json`, imageSchema, signal));
  const describe = async (name: string, signal: AbortSignal): Promise<ImageInfo> => {
    const image = await inspect(tagOf(name, base), signal);
    return {
      name,
      state: image ? "ready" : "missing",
      base: name === bare ? undefined : bare,
      engine: image && recordIn(image.Config, z.object({ engine: z.string() }))?.engine,
      bytes: image?.Size ?? 0,
      createdAt: image && new Date(image.Created).toISOString(),
    };
  };
  const commit = async (id: string, name: string, record: object, signal: AbortSignal): Promise<void> => {
    await putFiles(engine, id, [...identityOf(), ...aptProxy({})], signal);
    const [repo, tag] = tagOf(name, base).split(":");
    await engine.create(
      `/commit?container=${id}&repo=${repo}&tag=${tag}`,
      { Labels: labelsOf("image", record) },
      signal,
    );
  };
  return {
    list: (signal) => Promise.all(imageNames.map((name) => describe(name, signal))),
    build: async (name, onLine, signal) => {
      if (name !== bare) throw unknownImage(name);
      if (!(await inspect(base, signal))) await pull(engine, base, signal);
      await alone(engine, { tag: tagOf(name, base), image: base }, signal, async () => {
        if (await inspect(tagOf(name, base), signal)) return;
        await build(engine, { base, onLine, keep: (id) => commit(id, name, {}, signal) }, signal);
      });
    },
    keep: async ({ id }, name, version, signal) => {
      await engine.post(`/containers/${id}/stop`, undefined, signal);
      await commit(id, name, { engine: version }, signal);
    },
    exclusively: (name, signal, work) =>
      alone(engine, { tag: tagOf(name, base), image: tagOf(bare, base) }, signal, work),
    remove: async (name, signal) => {
      if (!imageNames.some((one) => one === name)) throw unknownImage(name);
      await engine.delete(`/images/${tagOf(name, base)}`, signal).catch((cause: unknown) => {
        if (!/conflict/.test(messageOf(cause))) throw cause;
        const hint = "Take down the clusters that use the image first. List clusters with: belt cluster ls";
        throw new BeltError("guard.removal", `the image ${name} is in use`, { hint, cause });
      });
    },
  };
}

function unknownImage(name: string): BeltError {
  return new BeltError("usage.invalid", `there is no image ${name}`, {
    reason: "not-found",
    hint: `Images: ${imageNames.join(", ")}`,
  });
}

/** Bounds long work, and shows what it has last said. */
function showing<T>(
  { context }: OuterEngine,
  what: () => string,
  signal: AbortSignal,
  work: (inner: AbortSignal) => Promise<T>,
) {
  const waiter = { clock: context.clock, emit: ({ message }: { message: string }) => context.note?.(message) };
  const deadline = { ms: buildMs, what };
  return withDeadline(deadline, context.clock, signal, (inner) =>
    withProgress(waiter, deadline, inner, () => work(inner)),
  );
}

const pullLineSchema = z.object({ status: z.string(), error: z.string() }).partial();

async function pull(engine: OuterEngine, base: string, signal: AbortSignal): Promise<void> {
  const name = /[:@][^/]*$/.test(base) ? base : `${base}:latest`; // without a tag, the engine pulls them all
  let status = "";
  const work = async (inner: AbortSignal): Promise<void> => {
    const { body } = await engine.open(
      { method: "POST", path: `/images/create?fromImage=${encodeURIComponent(name)}` },
      inner,
    );
    for await (const line of linesIn(body)) {
      const said = pullLineSchema.safeParse(parseJson(line)).data;
      if (said?.error) throw new Error(said.error);
      status = said?.status ?? status;
    }
  };
  await showing(engine, () => `pulling ${name}: ${status}`, signal, work).catch((cause: unknown) => {
    signal.throwIfAborted();
    if (isBeltError(cause, "provider.requirements")) throw cause;
    throw new BeltError("provider.requirements", `Docker cannot pull ${name}: ${messageOf(cause)}`, {
      hint: `Pull it yourself, with your own login: docker pull ${name}. Or set docker.baseImage to a copy in a registry mirror.`,
      cause,
    });
  });
}

interface Build {
  readonly base: string;
  readonly onLine: (line: string) => void;
  readonly keep: (id: string) => Promise<void>;
}

/** Runs the recipe in a container and commits that. Unlike a builder, this works alike on all engines and leaves no cache. */
async function build(engine: OuterEngine, { base, onLine, keep }: Build, signal: AbortSignal): Promise<void> {
  const name = `${nameFor(tagOf(bare, base))}-build`;
  await removeOwn(engine, name, signal); // of a command that was killed
  const config = {
    Image: base,
    Entrypoint: ["sh"],
    Cmd: ["/run/recipe"],
    User: "root",
    Tty: true,
    Labels: labelsOf("work"),
  };
  const id = await engine.create(`/containers/create?name=${name}`, { ...config, HostConfig: plainHostConfig }, signal);
  try {
    await putFiles(
      engine,
      id,
      [{ path: "run/recipe", text: recipe, mode: 0o644 }, ...aptProxy(engine.context.env)],
      signal,
    );
    let last: readonly string[] = [];
    const noted = (line: string): void => {
      last = [...last.slice(-4), line];
      onLine(line);
    };
    const what = () => `building the image: ${last.at(-1) ?? ""}`;
    if ((await showing(engine, what, signal, (inner) => runToEnd(engine, id, noted, inner))) !== 0)
      throw new BeltError(
        "provider.requirements",
        `could not build the image ${bare} on ${base}:\n${last.join("\n")}`,
        {
          hint: `Check that containers can reach Debian's package servers: docker run --rm ${base} apt-get update`,
        },
      );
    await keep(id);
  } finally {
    await removeContainer(engine, id, new AbortController().signal).catch(() => {}); // or else the next build does
  }
}

const nameFor = (tag: string): string => tag.replace(":", "-");

async function removeOwn(
  engine: OuterEngine,
  name: string,
  signal: AbortSignal,
  when = (_state: string, _ageMs: number) => true,
) {
  const own = (await containersOf(engine, undefined, signal)).find(({ Names }) => Names?.includes(`/${name}`));
  if (own && when(own.State, engine.context.clock.now() - own.Created * 1000))
    await removeContainer(engine, own.Id, signal);
}

/**
 * Runs work while no other command on this engine builds the same image. The lock is the name of a container that reads from this
 * process, and so ends with it, however that happens.
 */
async function alone<T>(
  engine: OuterEngine,
  { tag, image }: { readonly tag: string; readonly image: string },
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const name = `${nameFor(tag)}-lock`;
  const { clock, note } = engine.context;
  const config = {
    ...{ Image: image, Entrypoint: ["cat"], Labels: labelsOf("work"), OpenStdin: true, StdinOnce: true, Tty: false },
    HostConfig: { ...plainHostConfig, AutoRemove: true, NetworkMode: "none" },
  };
  const wait = { ms: buildMs, everyMs: 1000, what: "another belt command has not finished building the image" };
  const id = await waitFor({ clock, emit: ({ message }) => note?.(message) }, wait, signal, (inner) =>
    engine.create(`/containers/create?name=${name}`, config, inner).catch(async (error: unknown) => {
      if (!/already in use/.test(messageOf(error))) throw error;
      await removeOwn(engine, name, inner, (state, ageMs) => state !== "running" && ageMs > 20_000);
      return undefined;
    }),
  );
  const held = new AbortController();
  try {
    const attach = { method: "POST", path: `/containers/${id}/attach?stream=1&stdin=1`, upgrade: true } as const;
    await engine.open(attach, AbortSignal.any([signal, held.signal]));
    await engine.post(`/containers/${id}/start`, undefined, signal);
    return await work();
  } finally {
    await removeContainer(engine, id, new AbortController().signal).catch(() => {}); // it may be removing itself
    held.abort();
  }
}
