import { z } from "zod";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import { BeltError } from "../../util/errors.ts";
import type { RunSpec } from "./run-spec.ts";

/*
 * A swarm starts a container before anybody can attach to it, and offers no way to close its input. So for a command with input or a
 * terminal, the task runs only a keeper, and the command is started beside it as by `belt exec`.
 */

/** The program of the keeper, which the image must have. */
export const keeperShell = "/bin/sh";

/**
 * Passes a stop on to the container's other processes, and waits for them. It exits after 5 minutes without any, so that the task of a
 * belt that was killed ends. In an image without `sleep`, it waits for input that never comes.
 */
const script = `exec 2>/dev/null
trap 'kill -TERM -1; while kill -0 -1 && sleep 0.1; do :; done; exit 0' TERM
idle=0
while [ $idle -lt 60 ]; do
  sleep 5 & wait $! || read -r line
  if kill -0 -1; then idle=0; else idle=$((idle + 1)); fi
done`;

/** The spec of a run, with the keeper in place of its command. Pure. */
export function withKeeper(spec: RunSpec): RunSpec {
  const ContainerSpec = {
    ...spec.TaskTemplate.ContainerSpec,
    Command: [keeperShell],
    Args: ["-c", script],
    OpenStdin: true,
    Init: false, // the shell reaps orphans itself, and an init would hide that it is missing
    StopSignal: "SIGTERM",
  };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

const words = z.array(z.string()).nullish();
const imageSchema = z.object({ Config: z.object({ Entrypoint: words, Cmd: words }).nullish() });

/**
 * What the engine would have started for a spec, in the container at this path of its API.
 *
 * @throws BeltError `usage.invalid` if neither the spec nor its image has a command.
 */
export async function commandOf(
  calls: EngineCalls,
  container: string,
  spec: RunSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { Command, Args } = spec.TaskTemplate.ContainerSpec;
  const ofImage = async (): Promise<readonly string[]> => {
    const { Image } = await calls.get(`${container}/json`, z.object({ Image: z.string() }), signal);
    const { Config } = await calls.get(`/images/${encodeURIComponent(Image)}/json`, imageSchema, signal);
    return [...(Config?.Entrypoint ?? []), ...(Args?.length ? Args : (Config?.Cmd ?? []))];
  };
  const all = Command?.length ? [...Command, ...(Args ?? [])] : await ofImage();
  const argv = all[0] === "" ? all.slice(1) : all; // an empty entrypoint is none
  if (argv.length > 0) return argv;
  throw new BeltError("usage.invalid", "neither the service nor its image has a command", {
    reason: "not-applicable",
    hint: "Give a command after --.",
  });
}
