import { answerDeadlineMs, type ClusterContext, machinesByName } from "../../core/context.ts";
import { managersVia } from "../../core/observe/managers.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { type Answered, querySwarm } from "../../core/observe/query-swarm.ts";
import { nodeName } from "../../core/plan/findings.ts";
import { isPresent } from "../../core/plan/pick.ts";
import { authorityDigest } from "../../state/keys/keyring.ts";
import { beginRootRotation, forgetExternalCas, rootProgress } from "../../swarm/api/root-ca.ts";
import { isTransient, noManager } from "../../swarm/managers.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";
import { askAuthority } from "../doctor/external-ca.ts";
import { type KeyRotation, noteReplaced, type Planning, type Stepping, withoutSwarm } from "./key-rotation.ts";

/** How long the nodes may take, in milliseconds: the leader asks them in batches. */
const waitMs = { least: 180_000, eachNode: 500 };

/** Replaces the swarm's root certificate, and with it the certificate of every node. */
export const swarmCa: KeyRotation = async (planning, signal) => {
  const { request, observed, from } = planning;
  const { nodes = [], swarm, comingIssuer } = observed;
  const none = withoutSwarm(planning);
  if (none) return none;
  const target = request.swarmCa;
  const [external] = swarm?.externalCas ?? [];
  if (external !== undefined && target === undefined) {
    const message = `the swarm's root key is at the external CA ${external}, where belt cannot replace it`;
    const hint =
      "To let the swarm sign for itself again: belt rotate swarm-ca --internal-ca. From there, it can move to another external CA.";
    return { skipped: new BeltError("usage.invalid", message, { reason: "unsupported", hint }) };
  }
  const down = nodes.filter(({ status, manager }) => status !== "ready" || manager?.reachability === "unreachable");
  // A run that was interrupted has begun already, and then names the nodes that it waits for.
  if (down.length > 0 && from === undefined) throw nodesDown(namesOf(down, observed));
  if (typeof target === "object" && from === undefined) await requireSigner(planning, target, signal);
  const own = new Set(observed.machines.map(({ node }) => node?.id));
  const strangers = namesOf(
    nodes.filter(({ id }) => !own.has(id)),
    observed,
  );
  const root = typeof target === "object" ? `the external CA ${target.url}` : "a new root";
  const what = [
    comingIssuer !== undefined && target === undefined
      ? "Wait for the rotation that is under way."
      : `Give all nodes certificates from ${root}. Nothing restarts, and the join tokens change too.`,
    ...(strangers.length > 0
      ? [
          `${subject(strangers, "is no machine", "are no machines")} of this cluster. Remove nodes that you do not trust first: belt docker node rm --force NODE`,
        ]
      : []),
  ];
  return { what, run: (step, inner) => replace(planning, step, inner) };
};

/** Docker takes any server that shakes hands, and then waits for ever for its signatures. */
async function requireSigner(
  { context, observed }: Planning,
  target: Parameters<typeof askAuthority>[1],
  signal: AbortSignal,
): Promise<void> {
  const managers = observed.machines.filter(isPresent).filter(({ node }) => node?.manager);
  await Promise.all(
    managers.map(async ({ name, machine }) => {
      const { connection } = await context.sessions.open(machine, answerDeadlineMs, signal);
      const { fault } = await askAuthority(connection, target, signal);
      if (fault !== "")
        throw new BeltError("swarm.unverified", `${name} cannot use the external CA ${target.url}: ${fault}`, {
          hint: externalHint,
        });
    }),
  );
}

function namesOf(nodes: NonNullable<Observed["nodes"]>, observed: Observed): readonly string[] {
  return nodes.map((node) => nodeName(node, observed));
}

function nodesDown(names: readonly string[]): BeltError {
  return new BeltError(
    "swarm.unverified",
    `the swarm's CA cannot be replaced while ${subject(names, "is", "are")} down: Docker would wait for ever, and keep trusting the old one`,
    {
      hint: `Bring back what is off with belt up, or remove what is gone for good: ${quoteCommand(["belt", "rm", compressNames(names)])}`,
    },
  );
}

/** A manager that answers now: each reconnects to the others with its new certificate. */
async function ask(context: ClusterContext, signal: AbortSignal): Promise<Answered> {
  const answer = await querySwarm(context, await machinesByName(context, signal), signal);
  if (answer.kind === "none") throw noManager(answer.why);
  await context.lock.meet(managersVia(context, answer), signal, answer.swarm);
  return answer;
}

async function replace(planning: Planning, step: Stepping, signal: AbortSignal): Promise<boolean> {
  const { context, request, from: begun } = planning;
  const target = request.swarmCa;
  const before = await ask(context, signal);
  const { by, swarm } = before;
  const from = await step.begin(authorityDigest(swarm.root ?? ""));
  const isUnderWay = swarm.comingIssuer !== undefined && (target === undefined || begun !== undefined);
  if (from === authorityDigest(swarm.root ?? "") && !isUnderWay) {
    await context.lock.assertHeld();
    await beginRootRotation(by.calls, typeof target === "object" ? target : undefined, signal).catch(
      (cause: unknown) => {
        if (!isBeltError(cause) || target === undefined) throw cause;
        throw new BeltError(cause.code, cause.message, { cause, hint: externalHint });
      },
    );
  }
  step.results.changed = true;
  await untilRotated(planning, before, signal);
  const after = await ask(context, signal);
  if (target === "internal") await forgetExternalCas(after.by.calls, signal);
  if (authorityDigest(after.swarm.root ?? "") !== from) await noteReplaced(context, "swarm-ca", { from }, signal);
  return true;
}

const externalHint =
  "Every manager must reach the external CA, whose TLS certificate must come from that same root. To leave one, it needs a signing profile named CA.";

/** @throws BeltError `timeout`, with the nodes that lag. */
async function untilRotated(
  { context, request, observed }: Planning,
  asked: Answered,
  signal: AbortSignal,
): Promise<void> {
  const { calls } = managersVia(context, asked);
  let names: readonly string[] = [];
  const what = (): string =>
    names.length === 0
      ? "the managers did not finish the rotation"
      : `${compressNames(names)} did not take the swarm's new root`;
  const ms = waitMs.least + waitMs.eachNode * (observed.nodes?.length ?? 0);
  const isOver = await poll(context.deps, { ms, everyMs: 500, what, retryIf: isTransient }, signal, async (inner) => {
    const progress = await rootProgress(calls, inner);
    names = namesOf(
      asked.nodes.filter(({ id }) => progress.lagging.includes(id)),
      observed,
    );
    return progress.isOver;
  });
  if (isOver) return;
  const way =
    typeof request.swarmCa === "object"
      ? "Check that the external CA signs their requests: belt doctor. To go back: belt rotate swarm-ca --internal-ca"
      : "See what is wrong with them: belt status";
  throw new BeltError("timeout", `${what()} within ${Math.round(ms / 1000)} s; the old root may still be trusted`, {
    hint: `Docker goes on with the rotation by itself. ${way}`,
  });
}
