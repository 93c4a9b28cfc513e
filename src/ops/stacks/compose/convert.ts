import path from "node:path";
import { imageOf, nameOf } from "../../../swarm/stacks/spec.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { credentialsIn, hidingCredentials } from "../../../util/credentials.ts";
import { BeltError } from "../../../util/errors.ts";
import { pathExists } from "../../../util/fs/host-files.ts";
import { naturalCompare } from "../../../util/ranges/natural-compare.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import type { Needs } from "../migrations.ts";
import type { StackFiles } from "../types.ts";
import { askClient, findClient, type Host } from "./client.ts";
import { takeDependencies, withMigrations } from "./depends-on.ts";
import type { AskSwarm } from "./lacks.ts";
import type { Recorded } from "./recorder.ts";
import { hintFor } from "./refusals.ts";
import { missingValues, sopsWarnings, valuesToHide, withStandIns, withValues } from "./secrets.ts";
import { readSources } from "./sources.ts";
import { variableWarnings } from "./variables.ts";

/** What Docker's client makes of Compose files. */
export interface Converted {
  /** Sorted by name. */
  readonly objects: readonly Recorded[];
  /** Empty unless the stack has a migration. */
  readonly needs: Needs;
  readonly warnings: readonly string[];
  /** The credentials among the variables. */
  readonly credentials: readonly string[];
}

/**
 * Runs `docker stack deploy` against a recorder, so that the specs are Docker's own. `docker stack config` makes no specs.
 *
 * @param askSwarm lets a refusal also name what the swarm lacks.
 * @throws BeltError `usage.invalid` for a file that Docker refuses; `stack.no-client`.
 */
export async function convertStack(
  host: Host,
  stack: StackFiles,
  signal: AbortSignal,
  askSwarm?: AskSwarm,
): Promise<Converted> {
  requireStackName(stack.name);
  const client = { ...host, docker: await findClient(host) };
  const { sources: written, dependencies } = await takeDependencies(await readSources(host, stack));
  const { sources, taken } = await withStandIns(written);
  const [answer, remarks, unread] = await Promise.all([
    askClient(client, stack, sources, signal),
    variableWarnings(host.cwd, written),
    unreadDotEnv(host.cwd, stack, sources.folder),
  ]);
  const credentials = [...credentialsIn(Object.fromEntries(sources.variables)), ...valuesToHide(taken)];
  const hide = hidingCredentials(credentials);
  const warnings = [...sources.warnings, ...remarks].map(visibleLine);
  const unset = missingValues(taken, answer.isAccepted ? answer.recorded : undefined);
  if (!answer.isAccepted || unset.length > 0) {
    const { lacksOf } = await import("./lacks.ts");
    // A swarm that does not answer must not hide the faults of the files.
    const ask: AskSwarm = (externals) =>
      withDeadline(
        { ms: 5000, what: "no answer" },
        host.clock,
        signal,
        async () => (await askSwarm?.(externals)) ?? [],
      ).catch(() => []);
    const lacks = [...unset, ...(await lacksOf(host.cwd, written, ask)).map(hide)].map(visibleLine);
    signal.throwIfAborted();
    if (answer.isAccepted)
      throw new BeltError("usage.invalid", lacks.join("\n  "), {
        reason: "setting",
        hint: ["Export each variable, or set it in an --env-file; nothing was deployed.", ...unread].join(" "),
      });
    warnings.push(...lacks);
    const { explainRefusal } = await import("./explain.ts");
    throw await explainRefusal(client, { stack, sources, stderr: answer.stderr, warnings, unread, hide }, signal);
  }
  const objects = withValues(answer.recorded, taken).toSorted((a, b) => naturalCompare(nameOf(a.spec), nameOf(b.spec)));
  if (!objects.some(({ kind }) => kind === "service"))
    throw new BeltError("usage.invalid", `${stack.files.join(", ")}: there are no services`, {
      reason: "bad-file",
      hint: `To remove the stack: belt stack rm ${stack.name}`,
    });
  const said = hide(answer.stderr).split("\n").filter(Boolean).map(visibleLine);
  const ordered = withMigrations(stack.name, objects, dependencies);
  return {
    ...ordered,
    warnings: [...said, ...warnings, ...ordered.warnings, ...sopsWarnings(objects), ...unread],
    credentials,
  };
}

/**
 * Older clients leave a service without an image to the swarm, which would refuse it halfway through the deploy.
 *
 * @throws BeltError `usage.invalid`
 */
export function requireImages({ objects }: Converted, { files }: Pick<StackFiles, "files">): void {
  const lacking = objects.filter(({ kind, spec }) => kind === "service" && imageOf(spec) === "");
  if (lacking.length === 0) return;
  const said = `no image specified for ${lacking.map(({ spec }) => nameOf(spec)).join(", ")}`;
  throw new BeltError("usage.invalid", `${files.join(", ")}: ${said}`, { reason: "bad-file", hint: hintFor(said) });
}

/** @throws BeltError `usage.invalid` for a name that the swarm would refuse in the names of services. */
export function requireStackName(name: string): void {
  if (/^[a-z0-9][\w-]{0,60}$/i.test(name)) return;
  throw new BeltError("usage.invalid", `"${visibleLine(name)}" is not a valid stack name`, {
    hint: "Use up to 61 letters, digits, - and _, and begin with a letter or a digit.",
  });
}

async function unreadDotEnv(cwd: string, { envFiles = [] }: StackFiles, folder: string): Promise<readonly string[]> {
  for (const file of envFiles.length > 0 ? [] : [path.join(folder, ".env"), ".env"])
    if (await pathExists(path.resolve(cwd, file)))
      return [`A stack does not read .env by itself: to use it, add --env-file ${visibleLine(file)}.`];
  return [];
}
