import type { Cluster } from "../../../api/types.ts";
import type { RotationOutcome, RotationPlan, RotationRequest } from "../../../ops/rotate/types.ts";
import { type KeyKind, keyKinds, keyNames } from "../../../state/keys/rotations.ts";
import { BeltError, messageOf } from "../../../util/errors.ts";
import { inspecting } from "../../../util/read-only.ts";
import { Secret } from "../../../util/secret.ts";
import { nearest } from "../../../util/text/nearest.ts";
import { allowDataLoss, dryRun } from "../../arguments/options.ts";
import { readNamedFile } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { renewContext } from "../../docker/context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { forCluster } from "../../for-cluster.ts";
import { openCluster, quiet } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { guardLines } from "../../render/forecast.ts";
import { explainedTerm } from "../../render/wrap.ts";

/** Replaces keys of the cluster. */
export const rotate: CliCommand = {
  usage: "[key...]",
  details:
    "The keys are ssh (root on every machine), ca (the engines' TLS port), swarm-ca (the nodes' certificates), tokens (to join the swarm) and unlock-key. belt shows what it will do, and asks. After an interruption, the same command finishes. A machine that is off keeps its old keys until the next change reaches it.\n\nThe CA is replaced in two steps, each with a rolling restart of the engines: clients of both CAs work until --finish drops the old one. After a leak, use --revoke-now.",
  options: [
    dryRun,
    { flags: "--all", summary: "Replace all five keys", excludes: ["--finish"] },
    {
      flags: "--revoke-now",
      alias: "--now",
      summary:
        "Drop the old CA at once, end logins with the old SSH key, and restart even outside rollout.window (also spelled --now)",
    },
    { flags: "--finish", summary: "Drop the old CA, after clients have got certificates from the new one" },
    {
      flags: "--external-ca <url>",
      summary: "Let this cfssl server sign for the swarm",
      needs: "--ca-cert",
      excludes: ["--internal-ca"],
    },
    { flags: "--ca-cert <file>", summary: "The root certificate of the external CA", needs: "--external-ca" },
    { flags: "--internal-ca", summary: "Let the swarm sign for itself again" },
    allowDataLoss,
  ],
  examples: [
    ["belt rotate ssh", "A new SSH key; old exports stop working"],
    ["belt rotate --all --revoke-now", "Every key at once, after a leak"],
    ["belt rotate ca && belt rotate ca --finish", "The CA in two steps; renew the clients in between"],
  ],
  seeAlso: [
    ["belt keys", "For the age of each key"],
    ["belt access rm", "With --rotate, if an operator leaves"],
  ],
  json: "lines",
  run: async (call, context) => {
    const request: RotationRequest = {
      keys: keysIn(call),
      now: call.flag("--revoke-now"),
      finish: call.flag("--finish"),
      swarmCa: await swarmCaIn(context, call),
      allowDataLoss: call.flag("--allow-data-loss"),
    };
    return await rotateKeys(context, request);
  },
};

function keysIn(call: Call): RotationRequest["keys"] {
  const isAll = call.flag("--all");
  if (isAll && call.args.length > 0)
    throw new BeltError("usage.invalid", "--all replaces every key, so no key can be named", {
      hint: "Leave out either --all or the keys.",
    });
  if (isAll) return "all";
  return call.args.map((arg) => {
    const key = keyKinds.find((kind) => kind === arg);
    if (key) return key;
    const near = nearest(arg, keyKinds);
    throw new BeltError("usage.invalid", `there is no key "${arg}"`, {
      hint: near ? `Did you mean ${near}?` : `The keys are ${keyKinds.join(", ")}.`,
    });
  });
}

async function swarmCaIn(context: CliContext, call: Call): Promise<RotationRequest["swarmCa"]> {
  const [url, file] = [call.text("--external-ca"), call.text("--ca-cert")];
  if (url === undefined || file === undefined) return call.flag("--internal-ca") ? "internal" : undefined;
  return {
    url,
    file,
    certificate: await readNamedFile(context, file, "Give the CA's root certificate, such as ca.pem."),
  };
}

/** Shows a rotation, asks, runs it, and makes or asks for a backup. Resolves with the exit code. */
export async function rotateKeys(context: CliContext, request: RotationRequest): Promise<number> {
  let ended: { readonly plan: RotationPlan; readonly outcome: RotationOutcome } | undefined;
  const code = await perform(context, async (cluster) => {
    const plan = await inspecting(() => cluster.rotation.plan(request, context.signal));
    for (const line of planLines(context, cluster, plan)) say(context, line);
    const due = plan.steps.flatMap(({ key, state }) => (state === "due" ? key : []));
    const ending = request.operator === undefined ? "" : `end the access of ${request.operator}, and `;
    const would = request.finish
      ? `drop the old CA of ${cluster.name}`
      : `${ending}replace ${listOf(due)} of ${cluster.name}`;
    wouldDo(context, due.length > 0 ? would : "change nothing");
    const text = `${would.charAt(0).toUpperCase()}${would.slice(1)}?`;
    if (due.length > 0 && !(await confirm(context, { text, what: "replacing keys" }))) return exitCodes.declined;
    const outcome = await cluster.rotation.run(plan, context.signal);
    ended = { plan, outcome };
    if (outcome.replaced.includes("ca")) await renewContext(context, cluster);
    const isHalfway = outcome.trustsOldCa && outcome.replaced.includes("ca");
    const whole = outcome.replaced.filter((key) => !(isHalfway && key === "ca"));
    const done = request.finish
      ? "The old CA is no longer trusted"
      : [
          ...(whole.length > 0 ? [`Replaced ${listOf(whole)}`] : []),
          ...(isHalfway ? ["Added a new CA; the old one is still trusted"] : []),
        ].join(". ");
    const next = isHalfway ? "belt rotate ca --finish" : "belt keys";
    const unchanged = `Nothing changed in cluster ${cluster.name}`;
    const more =
      outcome.kind === "partial" && outcome.replaced.length > 0 ? [`${done}; what is left is listed below.`] : [];
    return { outcome, done, unchanged, more, next };
  });
  if (!ended || ended.outcome.replaced.length === 0) return code;
  await using cluster = await openCluster(context, quiet);
  const lines = [...afterLines(cluster, ended.plan, ended.outcome), await backUp(context, cluster)];
  for (const line of lines) say(context, forCluster(line, context.globals.cluster));
  return code;
}

function listOf(keys: readonly KeyKind[]): string {
  return new Intl.ListFormat("en-GB").format(keys.map((key) => keyNames[key]));
}

function planLines({ io }: CliContext, { name }: Cluster, { steps, guard, resumes }: RotationPlan): readonly string[] {
  const longest = Math.max(...steps.map(({ key }) => key.length));
  const rows = steps.map(({ key, state, what }) => {
    const text = `${state === "skipped" ? "Skipped: " : state === "refused" ? "Refused: " : ""}${what.join(" ")}`;
    return explainedTerm(`  ${key.padEnd(longest)}  `, text, longest + 4, io.columns ?? Number.POSITIVE_INFINITY);
  });
  const title = resumes
    ? `Finishing the rotation of cluster ${name} from ${resumes.slice(0, 19)}Z:`
    : `Rotating keys of cluster ${name}:`;
  return [title, ...rows, ...(guard ? guardLines(guard) : [])];
}

/** What is left to the user. */
function afterLines(
  { spec }: Cluster,
  { request, resumes }: RotationPlan,
  outcome: RotationOutcome,
): readonly string[] {
  const { replaced, outdatedOperators, trustsOldCa } = outcome;
  const when = (condition: unknown, ...lines: readonly string[]) => (condition ? lines : []);
  const isShared = replaced.includes("ssh") || replaced.includes("ca");
  const renewals = outdatedOperators.map((name) => `belt access add ${name}`).join("; ");
  return [
    ...when(
      resumes,
      "The keys that the interrupted run made were kept. If they may have leaked too, run this command once more.",
    ),
    ...when(
      isShared,
      `Other copies of the cluster${spec.watch ? ", also those of watchers that belt has not installed," : ""} need a new export: belt export FILE`,
    ),
    ...when(
      renewals && spec.engine.api !== "off",
      `Operators keep their SSH access, but need new client certificates${trustsOldCa ? " before --finish" : ""}: ${renewals}`,
    ),
    ...when(
      request.operator,
      `${request.operator} was root on the managers. belt cannot take back:`,
      "  - the secrets and data of your applications: change them",
      "  - cloud and registry credentials that were on the machines, or in the cluster file",
      "  - the keys of backups (passphrase, age identity, belt volume key), and the old backups that they open",
      "  - anything that they installed: other logins, services, nodes, changed programs. Replace machines that you do not trust",
    ),
  ];
}

/** Makes a backup if the cluster file says where to, and nothing has to be asked. Resolves with what to tell the user. */
async function backUp(context: CliContext, cluster: Cluster): Promise<string> {
  const { to, recipients = [] } = cluster.spec.backup ?? {};
  const passphrase = context.io.env["BELT_PASSPHRASE"];
  const ask = "Older backups have the old keys. Make a new one now: belt backup";
  if (to === undefined || (recipients.length === 0 && !passphrase)) return ask;
  const { storeOf } = await import("../../../api/backup-store.ts");
  const readers = recipients.length > 0 ? { recipients } : { passphrase: new Secret(passphrase ?? "") };
  try {
    const options = { place: storeOf(cluster, context.io).place, readers, acceptPause: context.globals.yes };
    return `Backed up ${cluster.name} with the new keys to ${(await cluster.backups.take(options, context.signal)).path}`;
  } catch (error) {
    context.signal.throwIfAborted();
    return `No backup was made: ${messageOf(error)}. ${ask}`;
  }
}
