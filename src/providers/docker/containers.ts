import { Readable } from "node:stream";
import { z } from "zod";
import { parseJson } from "../../util/text/json.ts";
import { tarOf } from "../../util/text/tar.ts";
import { type OuterEngine, unlessGone } from "./engine.ts";
import { label, withLabel } from "./labels.ts";

/** The labels of any object of the engine. */
export const labelsSchema = z
  .record(z.string(), z.string())
  .nullish()
  .transform((labels) => labels ?? {});

const listedSchema = z.object({
  Id: z.string(),
  Names: z.array(z.string()).nullish(),
  Created: z.number(),
  State: z.string(),
  Labels: labelsSchema,
});
/** A container in the engine's list. */
export type Listed = z.infer<typeof listedSchema>;

/** The containers of a cluster in any state; without an id, those of all clusters. */
export async function containersOf(
  engine: OuterEngine,
  clusterId: string | undefined,
  signal: AbortSignal,
): Promise<readonly Listed[]> {
  const all = await engine.get(
    `/containers/json?all=1&${withLabel(label.cluster, clusterId)}`,
    z.array(listedSchema),
    signal,
  );
  return all.filter(
    ({ Labels }) => label.kind in Labels && (clusterId ?? Labels[label.cluster]) === Labels[label.cluster],
  );
}

/** The record in an object's labels, if it fits the schema. */
export function recordIn<T>({ Labels }: Pick<Listed, "Labels">, schema: z.ZodType<T>): T | undefined {
  return schema.safeParse(parseJson(Labels[label.record])).data;
}

/** Settings that the engine's own defaults must not change: its init would precede systemd, and its logs may be unreadable. */
export const plainHostConfig = {
  Init: false,
  LogConfig: { Type: "json-file", Config: { "max-size": "2m", "max-file": "2" } },
};

/** Removes a container with its volumes, also one that runs. */
export function removeContainer(engine: OuterEngine, id: string, signal: AbortSignal): Promise<void> {
  return engine.delete(`/containers/${id}?force=1&v=1`, signal);
}

/** Writes files into a container that does not run. They travel in the request's body, where no log or listing shows them. */
export async function putFiles(
  engine: OuterEngine,
  id: string,
  files: Parameters<typeof tarOf>[0],
  signal: AbortSignal,
): Promise<void> {
  const headers = { "content-type": "application/x-tar" };
  const call = { method: "PUT", path: `/containers/${id}/archive?path=/`, headers } as const;
  await (await engine.open({ ...call, body: Readable.from([tarOf(files)]) }, signal)).body.toArray();
}

/** What a container with a terminal has printed, and with `follow` what it prints until it ends. */
export async function* outputOf(
  engine: OuterEngine,
  { id, follow }: { readonly id: string; readonly follow: boolean },
  signal: AbortSignal,
): AsyncGenerator<string> {
  const at = `/containers/${id}/logs?stdout=1&stderr=1&tail=1000&follow=${Number(follow)}`;
  const { body } = await engine.open({ method: "GET", path: at }, signal);
  for await (const text of body.setEncoding("utf8")) yield String(text).replaceAll("\r", "");
}

const endSchema = z.object({ State: z.object({ Running: z.boolean(), ExitCode: z.number() }) });

/** Starts a container, passes on its lines, and resolves with its exit code. */
export async function runToEnd(
  engine: OuterEngine,
  id: string,
  onLine: (line: string) => void,
  signal: AbortSignal,
): Promise<number | undefined> {
  await engine.post(`/containers/${id}/start`, undefined, signal);
  let rest = "";
  for await (const text of outputOf(engine, { id, follow: true }, signal)) {
    const lines = `${rest}${text}`.split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) onLine(line);
  }
  await engine.post(`/containers/${id}/wait`, undefined, signal);
  return (await unlessGone(engine.get(`/containers/${id}/json`, endSchema, signal)))?.State.ExitCode;
}
