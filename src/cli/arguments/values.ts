import type { Cluster } from "../../api/types.ts";
import type { MachineView } from "../../core/observe/observed.ts";
import type { Setting } from "../../core/run/file-edit.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { compressNames, parseRanges } from "../../util/ranges/ranges.ts";
import { type Decode, decodeText } from "../../util/text/decode.ts";
import { nearestName } from "../../util/text/nearest.ts";
import type { Call } from "../command.ts";
import type { CliContext } from "../context.ts";

/**
 * The machines that ranges name, in the order written. Only the provider is asked.
 *
 * @throws BeltError `usage.no-such-machine` naming all that do not exist.
 */
export async function selectMachines(
  cluster: Cluster,
  ranges: readonly string[],
  signal: AbortSignal,
): Promise<readonly MachineView[]> {
  const names = parseRanges(ranges);
  const { machines } = await cluster.observe({ swarm: false }, signal);
  return pickMachines(cluster.name, machines, names);
}

/** The names of the machines that {@link selectMachines} finds. */
export async function selectNames(
  cluster: Cluster,
  ranges: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  return (await selectMachines(cluster, ranges, signal)).map(({ name }) => name);
}

/** Picks views by name. @throws BeltError `usage.no-such-machine` naming all that do not exist. */
export function pickMachines(
  cluster: string,
  views: readonly MachineView[],
  names: readonly string[],
): readonly MachineView[] {
  const byName = new Map(views.map((view) => [view.name, view]));
  const missing = names.filter((name) => byName.get(name)?.machine === undefined);
  if (missing.length > 0) throw noSuchMachine(cluster, views, missing);
  return names.flatMap((name) => byName.get(name) ?? []);
}

/** Names quoted for a shell. */
export function quotedNames(names: readonly string[]): string {
  return names.length === 0 ? "" : quoteArgument(compressNames(names));
}

function noSuchMachine(cluster: string, views: readonly MachineView[], missing: readonly string[]): BeltError {
  const existing = views.filter((view) => view.machine !== undefined).map((view) => view.name);
  const planned = missing.filter((name) => views.some((view) => view.name === name));
  const names = compressNames(missing);
  if (planned.length === missing.length) {
    return new BeltError("usage.no-such-machine", `cluster ${cluster} has no machine ${names} yet`, {
      hint: "It is in the cluster file. Create it with: belt up",
    });
  }
  // Docker knows existing hosts by their own names.
  const others = views.some(({ machine }) => machine?.given)
    ? " belt swarm status shows the hosts' own names, too."
    : "";
  const near = missing.length === 1 ? nearestName(missing[0] ?? "", existing) : undefined;
  const has = existing.length === 0 ? "It has no machines yet." : `It has ${compressNames(existing)}.`;
  return new BeltError("usage.no-such-machine", `cluster ${cluster} has no machine ${names}`, {
    hint: `${near ? `Did you mean ${near}? ` : ""}${has}${others}`,
  });
}

/** The first argument of a call whose usage requires one. */
export function firstArgument(call: Call): string {
  const [arg] = call.args;
  if (arg === undefined) throw new BeltError("internal", "a required argument is missing");
  return arg;
}

/**
 * Parses `key=value` args.
 *
 * @throws BeltError `usage.invalid` for an argument without a key or without `=`.
 */
export function parseSettings(args: readonly string[], where: string): readonly Setting[] {
  return args.map((arg) => {
    const equals = arg.indexOf("=");
    if (equals > 0) return { key: arg.slice(0, equals), value: arg.slice(equals + 1) };
    throw new BeltError("usage.invalid", `${where}: "${arg}" is not of the form key=value`, {
      hint: `For example: ${where} region=sgp1`,
    });
  });
}

/**
 * The single machine in a list.
 *
 * @throws BeltError `usage.invalid` if there are several, or none.
 */
export function exactlyOne<T>(names: readonly T[], where: string): T {
  const [only, ...others] = names;
  if (only !== undefined && others.length === 0) return only;
  throw new BeltError("usage.invalid", `${where} takes one machine, not ${names.length}`, { hint: "Give one name." });
}

/** The text of a file that the user named. @throws BeltError `usage.invalid`, with this hint, if there is none. */
export async function readNamedFile(
  { io }: CliContext,
  file: string,
  hint: string,
  decode: Decode = decodeText,
): Promise<string> {
  const text = await io.host.readText(file, decode);
  if (text !== undefined) return text;
  throw new BeltError("usage.invalid", `there is no file ${file}`, { reason: "missing-file", hint });
}

/** Whether the argument of a command with the usage `[rotate]` is there. @throws BeltError `usage.invalid` for another one. */
export function rotates({ args: [action] }: Call, command: string): boolean {
  if (action === undefined || action === "rotate") return action !== undefined;
  throw new BeltError("usage.invalid", `unknown argument "${action}" for ${command}`, { hint: `${command} rotate` });
}
