import { z } from "zod";
import { runLabel } from "../../swarm/api/goal.ts";
import type { RawObject } from "../../swarm/engine.ts";
import { dataLabel, disposableLabel, moveLabel } from "../../swarm/tasks/moving.ts";
import { ownSpec } from "../../swarm/tasks/temporary-spec.ts";
import { envList, type TaskCommand } from "./exec.ts";
import type { RunNode } from "./run-node.ts";

/** What differs from the service in a task that runs once. */
export interface RunOverrides extends Pick<TaskCommand, "argv" | "env" | "user" | "workdir"> {
  /** The program in place of the service's entrypoint, which otherwise gets `argv` as its arguments. */
  readonly entrypoint?: string | undefined;
}

/** The spec of a run's service, with the parts that are read again. */
export type RunSpec = RawObject & {
  readonly TaskTemplate: {
    readonly ContainerSpec: {
      readonly Image: string;
      readonly Command?: readonly string[] | null | undefined;
      readonly Args?: readonly string[] | null | undefined;
    };
  };
};

const raw = z.record(z.string(), z.unknown());
const networks = z.array(raw).nullish();
const specSchema = z.object({
  Labels: raw.nullish(),
  Networks: networks, // where clients before API 1.25 put them
  TaskTemplate: z.looseObject({
    ContainerSpec: z.looseObject({
      Image: z.string(),
      Command: z.array(z.string()).nullish(),
      Args: z.array(z.string()).nullish(),
      Env: z.array(z.string()).nullish(),
      Labels: raw.nullish(),
      Mounts: z.array(raw).nullish(),
    }),
    Placement: z.looseObject({ Constraints: z.array(z.string()).nullish() }).nullish(),
    Networks: networks,
  }),
});

/**
 * The spec of a service with one task that is like those of another service, and that nothing takes for one of them: it has no ports,
 * aliases or labels of theirs. Pure.
 *
 * It is no job, because the managers start a failed job again when they elect a leader.
 */
export function runSpec(
  service: RawObject,
  { name, owner, home }: { readonly name: string; readonly owner: string; readonly home?: RunNode | undefined },
  { argv, env = {}, user, workdir, entrypoint }: RunOverrides,
): RunSpec {
  const { Labels, Networks, TaskTemplate: template } = specSchema.parse(ownSpec(service));
  const container = template.ContainerSpec;
  const ofData = [dataLabel, disposableLabel].flatMap((key) => {
    const value = Labels?.[key] ?? container.Labels?.[key];
    return value === undefined ? [] : [[key, value]];
  });
  const inherited = (container.Env ?? []).filter((entry) => !Object.hasOwn(env, entry.split("=", 1)[0] ?? ""));
  // The engine would fill in the run's own name and slot, and so make new volumes.
  const filled = (source: string): string =>
    source
      .replace(/\{\{\s*\.Service\.Name\s*}}/g, String(service["Name"]))
      .replace(/\{\{\s*\.Task\.Slot\s*}}/g, String(home?.slot || 1));
  const Mounts = container.Mounts?.map((one) =>
    one["Source"] ? { ...one, Source: filled(String(one["Source"])) } : one,
  );
  const Constraints = [...(template.Placement?.Constraints ?? []), `node.id==${home?.node.id}`];
  const ContainerSpec = {
    ...container,
    ...(entrypoint !== undefined && { Command: [entrypoint] }),
    ...((argv.length > 0 || entrypoint !== undefined) && { Args: argv }),
    ...(user !== undefined && { User: user }),
    ...(workdir !== undefined && { Dir: workdir }),
    ...(Mounts && { Mounts }),
    Env: [...inherited, ...envList(env)],
    Labels: {},
    Healthcheck: { Test: ["NONE"] },
    TTY: false,
    OpenStdin: false,
  };
  const TaskTemplate = {
    ...template,
    ContainerSpec,
    ...(home && { Placement: { ...template.Placement, Constraints } }),
    Networks: (template.Networks ?? Networks ?? []).map(({ Aliases: _, ...attachment }) => attachment),
    RestartPolicy: { Condition: "none" },
    // The output comes from the log, and this driver keeps bytes as they are.
    LogDriver: { Name: "local", Options: { "max-size": "1g", "max-file": "2", compress: "false" } },
  };
  return {
    Name: name,
    Labels: { [runLabel]: owner, [moveLabel]: "stop-first", ...Object.fromEntries(ofData) },
    TaskTemplate,
    Mode: { Replicated: { Replicas: 1 } },
    EndpointSpec: { Mode: "dnsrr" },
  };
}
