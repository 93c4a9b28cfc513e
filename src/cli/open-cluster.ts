import { type ResolvedTarget, refuseTwoClusters, resolveTargetAround } from "../api/target.ts";
import type { Cluster } from "../api/types.ts";
import type { Emit } from "../state/events.ts";
import type { Call } from "./command.ts";
import type { CliContext } from "./context.ts";
import { say } from "./output.ts";
import { fewMachines } from "./render/many.ts";
import { waitingText } from "./render/progress/texts.ts";

/**
 * The cluster, file or template that a command acts on, by the rule in `api/target.ts`.
 *
 * @param canBegin whether the command can start from a template if there is no cluster yet.
 * @throws BeltError `usage.no-cluster`
 */
export async function resolveTargetAt(
  context: CliContext,
  argument: string | undefined,
  canBegin: boolean,
): Promise<ResolvedTarget> {
  const { io, globals, library } = context;
  const templates = async () => (await library.templates()).map(({ name }) => name);
  const around = { ...library, cwd: io.cwd, env: io.env, exists: io.host.exists, templates };
  return await resolveTargetAround({ argument, cluster: globals.cluster }, around, canBegin);
}

/** Ignores events: for read-only commands. */
export const quiet: Emit = () => {};

/** Prints which machines belt waits for: for read-only commands. */
function waitsTo(context: CliContext): Emit {
  if (context.globals.log !== undefined) return quiet; // the lines of the log say it
  const late = new Set<string>();
  return (event) => {
    if (event.event !== "waiting") return;
    const isNew = !late.has(event.machine);
    late.add(event.machine);
    if (late.size <= fewMachines) say(context, `${event.machine} ${waitingText(event)}`);
    else if (isNew && late.size % (2 * fewMachines) === 0) say(context, `${late.size} machines have been slow so far`);
  };
}

/**
 * The name of the cluster that a command acts on, by the rule in `api/target.ts`, for commands that accept no template.
 *
 * @throws BeltError `usage.no-cluster` if none is selected, or it does not exist yet; `usage.renamed`.
 */
export async function clusterName(context: CliContext): Promise<string> {
  return (await selectedCluster(context)).name;
}

/** {@link clusterName}, with the cluster file that has selected it, if one has. */
export async function selectedCluster(context: CliContext): Promise<{ readonly name: string; readonly file?: string }> {
  const { target } = await resolveTargetAt(context, undefined, false);
  if (target.kind !== "file") return { name: target.name };
  return { name: await context.library.clusterOfFile(target), file: target.path };
}

/**
 * The cluster that a command names as its argument or with `--cluster`.
 *
 * @throws BeltError `usage.invalid` if it names two.
 */
export function clusterNamed({ args: [arg] }: Call, { globals: { cluster } }: CliContext): string | undefined {
  if (arg !== undefined) refuseTwoClusters(arg, cluster);
  return arg ?? cluster;
}

/** Prints notes about the cluster file, and which machines belt waits for. */
export function notesTo(context: CliContext): Emit {
  if (context.globals.log !== undefined) return quiet;
  const waits = waitsTo(context);
  return (event) => {
    waits(event);
    if (event.event === "note" && event.machine === undefined) say(context, event.message);
  };
}

/** Opens the cluster that a command acts on. */
export async function openCluster(context: CliContext, emit: Emit = waitsTo(context)): Promise<Cluster> {
  const { name, file } = await selectedCluster(context);
  return await context.library.open(name, emit, file);
}
