import type { Cluster } from "../../../api/types.ts";
import type { ServiceChange, StackDiff, StackFiles } from "../../../ops/stacks/types.ts";
import { BeltError } from "../../../util/errors.ts";
import { BoundedBytes } from "../../../util/text/bounded-bytes.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { dryRun } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { imagesText } from "./history.ts";
import { consentOf, durationOf, waiting, waitOptions } from "./waiting.ts";

const resolving = ["always", "changed", "never"] as const;

const fileOptions: readonly OptionSpec[] = [
  {
    flags: "-c, --compose-file <file>",
    summary: "A Compose file, or - for standard input (repeatable)",
    repeatable: true,
  },
  {
    flags: "--env-file <file>",
    summary: "Read variables from this file; the environment takes precedence (repeatable)",
    repeatable: true,
  },
  {
    flags: "--service <name>",
    summary: "Deploy only this service and what it needs, and leave the others alone (repeatable)",
    repeatable: true,
  },
  { flags: "--prune", summary: "Remove the services that the files no longer have" },
  { flags: "--keep-existing", summary: "Use existing networks and volumes, even if the files have other settings" },
  { flags: "--push", summary: "Use the images that this host's engine has, and send them to the nodes" },
  {
    flags: "--resolve-image <when>",
    summary: "When to ask the registry for the digest of a tag (default: always)",
    choices: resolving,
  },
  { flags: "--with-registry-auth", summary: "Also use the registry logins of this host's docker client" },
];

const mostInputBytes = 16 * 2 ** 20;

async function filesOf(call: Call, { io }: CliContext): Promise<StackFiles> {
  const [name, files] = [firstArgument(call), call.list("--compose-file")];
  if (files.length === 0) throw new BeltError("usage.invalid", "a Compose file is needed", { hint: "Add -c FILE." });
  const services = call.list("--service");
  const input = new BoundedBytes(mostInputBytes);
  if (files.includes("-"))
    for await (const chunk of io.stdin)
      if (!input.push(Buffer.from(chunk)))
        throw new BeltError("usage.invalid", "standard input is larger than 16 MiB", {
          reason: "bad-file",
          hint: "Check what is piped to belt.",
        });
  return {
    name,
    files,
    stdin: decodeText(input.toBuffer(), "standard input"),
    envFiles: call.list("--env-file"),
    ...(services.length > 0 && { services }),
    prune: call.flag("--prune"),
    keepExisting: call.flag("--keep-existing"),
    push: call.flag("--push"),
    resolveImage: resolving.find((when) => when === call.text("--resolve-image")),
    withRegistryAuth: call.flag("--with-registry-auth"),
  };
}

/** What a command is about: a stack, or some of its services. */
function subjectOf({ name, services }: StackFiles): string {
  return services ? `${name} (only ${services.join(", ")})` : name;
}

/** With `--dry-run`, shows the changes to a stack and ends the command: a refusal is a part of that result, with exit code 0. */
async function previewIfDryRun(
  context: CliContext,
  would: string,
  diffOf: (stacks: Cluster["stacks"]) => Promise<StackDiff>,
): Promise<void> {
  if (!context.globals.dryRun) return;
  await using cluster = await openCluster(context, notesTo(context));
  const diff = await diffOf(cluster.stacks);
  const lines = diffLines(diff, context);
  for (const line of lines) say(context, line);
  for (const { kind, name } of diff.deletes ?? []) say(context, `- ${kind} ${name}`);
  for (const line of warningLines(diff)) say(context, line);
  endIfDryRun(context, lines.length > 0 ? `${would} with these changes` : `${would}, which changes no service's spec`);
}

function warningLines({ warnings, refusals = [] }: StackDiff): readonly string[] {
  return warnings.map(
    (warning) => `${refusals.includes(warning) ? "A deploy would be refused" : "Warning"}: ${warning}`,
  );
}

/** Deploys a stack, and waits for it. */
export const stackDeploy: CliCommand = {
  usage: "<stack>",
  details:
    "Creates or updates the services of Compose files, and exits with 0 once all of them run and have kept running. Otherwise it names the failing task, its node and the cause, with the end of its log. A job that services depend on with condition: service_completed_successfully is a migration: it runs first, and they change only if it succeeds. Secrets and configs are named after their content, so a changed file updates the services that use it. The files are read by the docker client of this host.",
  options: [dryRun, ...fileOptions, ...waitOptions],
  examples: [
    ["belt stack deploy -c stack.yml shop", "Deploy the stack shop"],
    ["belt stack deploy -c stack.yml -c production.yml --env-file .env --prune shop", "Two files, with variables"],
    ["belt stack deploy -c stack.yml --push shop", "With images from this host, without a registry"],
  ],
  seeAlso: [["belt stack diff", "To compare the files with the running stack, with an exit code for scripts"]],
  json: "lines",
  run: async (call, context) => {
    const stack = await filesOf(call, context);
    await previewIfDryRun(context, `deploy ${subjectOf(stack)}`, (stacks) =>
      stacks.diff({ ...stack, ...consentOf(call) }, context.signal),
    );
    return await waiting(
      call,
      context,
      async ({ stacks }, wait, warned) => ({
        outcome: await stacks.deploy(stack, wait, context.signal),
        done: `Deployed ${subjectOf(stack)}${warned()}`,
        unchanged: warned()
          ? `Nothing changed in ${subjectOf(stack)}${warned()}`
          : `Nothing changed: ${subjectOf(stack)} matches its files, and runs`,
        next: `belt ps ${stack.name}`,
      }),
      `Deploying ${subjectOf(stack)} to`,
    );
  },
};

/** Shows what a deploy would change. */
export const stackDiff: CliCommand = {
  usage: "<stack>",
  details:
    "Takes the options of a deploy, and changes nothing. Prints nothing if the stack matches its files. The values of environment variables are hidden.",
  options: [
    ...fileOptions,
    { flags: "--detailed-exit-code", summary: "Exit with 10 if a deploy would change something, or be refused" },
  ],
  examples: [["belt stack diff -c stack.yml shop", "What a deploy of this file would change"]],
  json: "document",
  run: async (call, context) => {
    const stack = await filesOf(call, context);
    await using cluster = await openCluster(context, notesTo(context));
    const diff = await cluster.stacks.diff(stack, context.signal);
    const { refusals = [] } = diff;
    const hasChanges =
      diff.creates.length + refusals.length > 0 || diff.services.some(({ action }) => action !== "keep");
    if (context.globals.json) printJson(context, { cluster: cluster.name, ...diff });
    else
      printText(
        context,
        diffLines(diff, context)
          .map((line) => `${line}\n`)
          .join(""),
      );
    for (const { service, action } of diff.services)
      if (action === "keep")
        say(context, `${service} is no longer in the Compose files; a deploy keeps it unless you add --prune.`);
    for (const line of warningLines(diff)) say(context, line);
    if (diff.isUnfinished)
      say(
        context,
        `The last deploy of ${stack.name} failed or did not finish. To see its tasks: belt ps ${stack.name}`,
      );
    else if (!hasChanges) {
      const isExact = diff.warnings.length + diff.services.length === 0;
      say(
        context,
        isExact ? `${subjectOf(stack)} matches its files.` : `A deploy would change nothing in ${subjectOf(stack)}.`,
      );
    }
    return (hasChanges || diff.isUnfinished) && call.flag("--detailed-exit-code") ? exitCodes.changes : exitCodes.done;
  },
};

/** The changes to a stack or to some services, as `diff` and dry runs print them. */
export function diffLines(
  { stack, isTakeover, services, creates = [] }: Pick<StackDiff, "services"> & Partial<StackDiff>,
  { paint: { stdout: paint } }: CliContext,
): readonly string[] {
  const linesOf = ({ service, action, restarts, fields, runsFirst }: ServiceChange): readonly string[] => {
    const remark = runsFirst ? " (a migration: it runs first)" : restarts ? " (its tasks are replaced)" : "";
    if (action === "keep") return [];
    if (action !== "update")
      return [
        action === "create"
          ? `${paint("green", `+ service ${service}`)}${remark}`
          : paint("red", `- service ${service}`),
      ];
    return [
      `${paint("yellow", `~ service ${service}`)}${remark}`,
      ...fields.map(({ field, from, to }) => {
        const change = from === to ? "changed" : `${from ?? "unset"} → ${to ?? "unset"}`;
        return `    ${visibleLine(`${field}: ${change}`)}`;
      }),
    ];
  };
  const renames = services.some(({ fields }) => fields.some(({ field }) => /^(?:secrets|configs)\[/.test(field)));
  const takeover = `${stack} was deployed without belt. Services that use secrets or configs are restarted once, because belt names those after their content.`;
  return [
    ...(isTakeover && renames ? [takeover] : []),
    ...creates.map(({ kind, name }) => paint("green", visibleLine(`+ ${kind} ${name}`))),
    ...services.flatMap(linesOf),
  ];
}

/** Lists the stacks, or the revisions of one. */
export const stackLs: CliCommand = {
  usage: "[stack]",
  details:
    "READY counts the tasks that run, and those of jobs and one-shot services that have completed. For one stack, IMAGES shows which images each revision has changed, or all of its images if the revision before it is no longer stored.",
  examples: [
    ["belt stack ls", "All stacks"],
    ["belt stack ls shop", "The revisions of one: who changed which image, and when"],
  ],
  json: "document",
  run: async ({ args: [name] }, context) => {
    await using cluster = await openCluster(context);
    const stacks = (await cluster.stacks.list(context.signal)).filter((one) => name === undefined || one.name === name);
    if (name !== undefined && stacks.length === 0) throw noStack(name);
    const time = (at: string): string => `${at.slice(0, 19)}Z`;
    if (context.globals.json) return printJson(context, { cluster: cluster.name, stacks });
    if (name !== undefined) {
      const rows = stacks
        .flatMap(({ revisions }) => revisions)
        .map((one) => [
          String(one.number),
          one.state,
          time(one.at),
          `${one.by || "(found running)"}${one.restores === undefined ? "" : `, back to ${one.restores}`}`,
          imagesText(name, one),
        ]);
      return printTable(context, ["REVISION", "STATE", "AT", "BY", "IMAGES"], rows);
    }
    const rows = stacks.map(({ name: stack, services, revisions: [last] }) => {
      const total = (key: "ready" | "desired"): number => services.reduce((sum, service) => sum + service[key], 0);
      const revision = last ? [`${last.number} ${last.state}`, time(last.at), last.by] : ["", "", ""];
      return [stack, String(services.length), `${total("ready")}/${total("desired")}`, ...revision];
    });
    printTable(context, ["STACK", "SERVICES", "READY", "REVISION", "AT", "BY"], rows);
  },
};

function noStack(name: string): BeltError {
  return new BeltError("usage.invalid", `the swarm has no stack ${name}`, {
    reason: "not-found",
    hint: "List the stacks: belt stack ls",
  });
}

/** Returns a stack to an earlier revision. */
export const stackRollback: CliCommand = {
  usage: "<stack>",
  details:
    "Returns the stack to its previous deploy, or after a failed deploy to the last good one, and lists what changed. After a change by hand other than scaling, it returns to the last deploy. Services that later deploys added are removed. Migrations are neither undone nor run again. A second rollback undoes the first; --to-revision goes further back. It needs no Compose files and no docker client.",
  options: [
    dryRun,
    { flags: "--to-revision <revision>", alias: "--to", summary: "The number of the revision to return to" },
    ...waitOptions,
  ],
  examples: [
    ["belt stack rollback shop", "Undo the last deploy"],
    ["belt stack rollback shop --to-revision 7", "Return to a revision that belt stack ls shop lists"],
  ],
  seeAlso: [
    ["belt rollback SERVICE", "To undo the last update of one service"],
    ["belt rollout undo", "To undo an upgrade of Docker Engine or its settings on machines"],
  ],
  json: "lines",
  run: async (call, context) => {
    const [name, to] = [firstArgument(call), call.text("--to-revision")];
    if (to !== undefined && !/^\d{1,9}$/.test(to))
      throw new BeltError("usage.invalid", "--to-revision takes the number of a revision", {
        hint: "belt stack ls STACK lists them.",
      });
    const target = { to: to === undefined ? undefined : Number(to) };
    await previewIfDryRun(context, `roll back ${name}`, (stacks) =>
      stacks.diffRollback(name, { ...target, ...consentOf(call) }, context.signal),
    );
    return await waiting(call, context, async ({ stacks }, wait, warned) => ({
      outcome: await stacks.rollback(name, { ...wait, ...target }, context.signal),
      done: `Rolled back ${name}${warned()}`,
      unchanged: `Nothing changed: ${name} is at that revision${warned()}`,
      next: `belt ps ${name}`,
    }));
  },
};

/** Removes a stack. */
export const stackRm: CliCommand = {
  usage: "<stack>",
  details:
    "Removes its services, waits until their tasks have stopped, and removes its networks, secrets, configs and revisions. Named volumes stay; anonymous ones with files are listed first.",
  options: [dryRun, { flags: "--timeout <duration>", summary: "How long to wait for its tasks to stop (default: 2m)" }],
  examples: [["belt stack rm shop", "Remove the stack shop"]],
  json: "lines",
  run: async (call, context) => {
    const [name, timeoutMs] = [firstArgument(call), durationOf(call, "--timeout")];
    return await perform(context, async ({ stacks, name: cluster }) => {
      const { services = [] } =
        context.globals.yes && !context.globals.dryRun
          ? {}
          : ((await stacks.list(context.signal)).find((one) => one.name === name) ?? {});
      wouldDo(
        context,
        `remove the stack ${name} of cluster ${cluster}, with ${count(services.length, "service")}, and its networks, secrets and configs`,
      );
      // The removal names them too, but that is too late for an answer.
      if (!context.globals.yes && !context.globals.dryRun)
        for (const loss of await stacks.losses(name, context.signal)) say(context, loss);
      const text = `Remove the stack ${name} of cluster ${cluster}, with ${count(services.length, "service")} and its secrets? There is no rollback.`;
      if (!(await confirm(context, { text, what: `removing the stack ${name}` }))) return exitCodes.declined;
      return {
        outcome: await stacks.remove(name, { timeoutMs }, context.signal),
        done: `Removed ${name}; its named volumes stay`,
        unchanged: `Nothing changed: the swarm has no stack ${name}`,
      };
    });
  },
};
