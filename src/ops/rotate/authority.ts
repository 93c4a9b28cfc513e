import { answerDeadlineMs, type ClusterContext } from "../../core/context.ts";
import { readCertificatesAnew } from "../../core/hosts/engine/configure-engine.ts";
import { readHost } from "../../core/hosts/inspect/inspect-host.ts";
import { type HostAtWork, runSteps } from "../../core/hosts/run-steps.ts";
import { certificates } from "../../core/hosts/steps/certificates.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observeKnownNodes } from "../../core/observe/observe.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import { isPresent, type PresentView } from "../../core/plan/pick.ts";
import { createAuthority } from "../../pki/create-authority.ts";
import { readCertificate } from "../../pki/fits.ts";
import { authorityDigest } from "../../state/keys/keyring.ts";
import { authorityFile, authorityKeyFile, ensureClientCertificates } from "../../state/keys/keys.ts";
import { pendingOf, withPending } from "../../state/keys/rotations.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { readTextIfThere } from "../../util/fs/files.ts";
import { pathExists } from "../../util/fs/host-files.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";
import { pemBlocks } from "../../util/text/pem.ts";
import { isOurs } from "../access/survey.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { endInterrupted } from "../drain/move-tasks.ts";
import { type Certified, noteCertificates } from "../membership/reach-again.ts";
import { closedWindow, requireWindow } from "../rollout/order.ts";
import { closeRollout } from "../rollout/runner.ts";
import { SettingsRollout } from "../rollout/settings.ts";
import { type KeyRotation, noteReplaced, type Planning, requireOwner, type Stepping } from "./key-rotation.ts";
import type { RotationRequest } from "./types.ts";

/** `add` a new CA beside the old one, `drop` the old one, `replace` it in one pass, or `keep` what an earlier run has stored. */
type Change = "add" | "drop" | "replace" | "keep";

/** Replaces the CA of the engines' TLS port. An engine reads it only when it starts. */
export const authority: KeyRotation = async (planning, signal) => {
  const { context, request, observed } = planning;
  const { spec, journal, deps } = context;
  await requireOwner(context, "its CA");
  const pem = (await readTextIfThere(authorityFile(context.folder))) ?? "";
  const change = changeOf(planning, pem);
  if (!change) {
    const hint = "To replace the CA: belt rotate ca";
    return {
      skipped: new BeltError("usage.invalid", "the engines trust only one CA, so there is nothing to finish", {
        reason: "not-applicable",
        hint,
      }),
    };
  }
  if (change !== "replace") await requireOldKey(context, change === "add" ? pem : undefined);
  const roles = new Map(spec.machines.map(({ name, role }) => [name, role]));
  const record = await context.keyring.rotations();
  const engines = observed.machines.filter(isPresent).filter(({ name, machine, node }) => {
    if (change === "keep") return pendingOf(record, machine)?.certificates;
    const hasEngine = node !== undefined || journal.state.bootstrapped.has(name) || roles.get(name) === "none";
    return spec.engine.api !== "off" && isOurs(machine) && hasEngine;
  });
  const restarts = engines.filter(({ machine }) => machine.state.kind === "running");
  const overrides = { allowDataLoss: request.allowDataLoss ?? false, outsideWindow: request.now ?? false };
  if (restarts.length > 0) {
    enforce(judgeChange("restart-engine", restarts, { ...observed, inTurn: true }), true);
    for (const { name, group } of restarts)
      requireWindow(name, closedWindow(group, { spec, atMs: deps.clock.now() }, overrides));
    await guardVolumes(
      context,
      { observed, targets: restarts.filter(({ node }) => node), returns: true },
      overrides,
      signal,
    );
  }
  const off = engines.flatMap((view) => (restarts.includes(view) ? [] : view.name));
  const trustsBoth = change === "add" || (change === "keep" && pemBlocks(pem).length > 1);
  const what = [
    ...(restarts.length === 0
      ? [
          change === "keep"
            ? "The running engines have the new CA already."
            : "Replace it on this disk; no running engine uses it.",
        ]
      : [
          trustsBoth
            ? "Let engines and clients trust a new CA beside the old one. Old clients work until belt rotate ca --finish."
            : "Let engines trust only the new CA. Clients with a certificate from the old one stop working.",
          `Issue new certificates, and restart the engines of ${compressNames(restarts.map(({ name }) => name))} in a rollout.`,
        ]),
    ...(off.length > 0
      ? [`${subject(off, "is off or unreachable, and keeps", "are off or unreachable, and keep")} the old CA for now.`]
      : []),
  ];
  const run = async (step: Stepping, inner: AbortSignal): Promise<boolean> => {
    const from = await step.begin(authorityDigest(pem));
    await context.keyring.update((record) =>
      withPending(
        record,
        engines.map(({ machine }) => machine),
        () => ({ certificates: true }),
      ),
    );
    const trusted = await store(context, change, pem);
    if (authorityDigest(trusted.join("")) !== from) {
      step.results.changed = true;
      await noteReplaced(context, "ca", { from, trusted: trusted.map(authorityDigest) }, inner);
    }
    for (const name of off) if (!step.results.failed.has(name)) step.results.report(name, "certificates", isOff(name));
    return await certify(context, { ...step, request, restarts }, inner);
  };
  return { what, restarts, run };
};

function changeOf({ context, request, from }: Planning, pem: string): Change | undefined {
  const trustsBoth = pemBlocks(pem).length > 1;
  if (from !== undefined && from !== authorityDigest(pem)) return "keep";
  if (request.finish) return trustsBoth ? "drop" : undefined;
  if (request.now || context.spec.engine.api === "off") return "replace";
  return trustsBoth ? "keep" : "add";
}

/** Until the old CA is dropped, it signs for the engines. @throws BeltError `state.no-authority` if it cannot. */
async function requireOldKey({ keyring, deps }: ClusterContext, signing: string | undefined): Promise<void> {
  const hint = "Replace it in one pass, after which old clients stop working: belt rotate ca --revoke-now";
  const endMs = signing === undefined ? undefined : (readCertificate(signing)?.validToDate.getTime() ?? 0);
  if (endMs !== undefined && endMs < deps.clock.now())
    throw new BeltError(
      "state.no-authority",
      "the old CA is missing or has expired, so it cannot be trusted beside a new one",
      { hint },
    );
  const { canIssue, replaced } = await keyring.authority();
  if (!canIssue)
    throw replaced ?? new BeltError("state.no-authority", "this copy of the cluster lacks the key of its CA", { hint });
}

/** Changes the CA on this disk. Resolves with the certificates that are trusted from now on. */
async function store(context: ClusterContext, change: Change, pem: string): Promise<readonly string[]> {
  const { keyring, vault, folder, spec, deps } = context;
  const old = pemBlocks(pem);
  if (change === "keep") return old;
  const oldKeys = pemBlocks((await vault.read(authorityKeyFile(folder))) ?? "");
  const day = new Date(deps.clock.now()).toISOString().slice(0, 10);
  const made =
    change === "drop" ? [] : [createAuthority({ commonName: `belt ${day} ${spec.name}`, clock: deps.clock })];
  const trusted = [...old, ...made.map(({ certificatePem }) => certificatePem)].slice(change === "add" ? 0 : -1);
  await keyring.switchAuthority(trusted, [...oldKeys, ...made.map(({ keyPem }) => keyPem.reveal())]);
  return trusted;
}

function isOff(name: string): BeltError {
  return new BeltError("machine.stopped", `${name} is off or unreachable, and keeps the old CA`, {
    hint: `It gets the new one with ${quoteCommand(["belt", "start", name])}, or with belt up.`,
  });
}

interface Certifying extends Stepping {
  readonly request: RotationRequest;
  readonly restarts: readonly PresentView[];
}

/** How many machines get their certificates at a time. Each then waits for its turn in the rollout. */
const maxAtOnce = 256;

/**
 * Gives engines their new certificates in the rollout of `up`, but changes nothing else: the cluster file may have edits that nobody has
 * approved. Resolves with whether all that answer have them.
 */
async function certify(context: ClusterContext, certifying: Certifying, signal: AbortSignal): Promise<boolean> {
  const { restarts, results, acceptPause, request } = certifying;
  const workers = restarts.filter(({ node }) => node?.role === "worker");
  const options = { acceptPause, allowDataLoss: request.allowDataLoss, outsideWindow: request.now };
  const rollout = new SettingsRollout(context, { ...options, results, early: workers.map(({ name }) => name) }, signal);
  const certified: Certified[] = [];
  let hasFailed = false;
  // Managers wait for all workers, so they must not take their places.
  await mapBounded([...new Set([...workers, ...restarts])], maxAtOnce, async ({ name, machine, node }) => {
    const session = await context.sessions.open(machine, answerDeadlineMs, signal).catch((error: unknown) => {
      if (isBeltError(error) && !signal.aborted && !results.failed.has(name)) results.report(name, "reach", error);
    });
    if (!session) return rollout.passed(name);
    const host: HostAtWork = {
      session,
      operation: "bootstrap",
      isNode: node !== undefined,
      rolling: (work) => rollout.restart(machine, work),
      through: (step, work) => results.phase(name, step.phase, work),
    };
    try {
      const { facts } = await runSteps(context, host, [readHost, certificates, readCertificatesAnew], signal);
      if (!rollout.left.has(name)) certified.push({ machine, renewal: facts.certificateRenewal });
      rollout.passed(name);
    } catch (error) {
      hasFailed = true;
      rollout.passed(name, error);
    }
  });
  signal.throwIfAborted();
  const paused = await rollout.end();
  const machines = certified.map(({ machine }) => machine);
  await noteCertificates(context, certified, signal);
  if (!paused && !hasFailed) await settle(context, new Set(machines.map(({ name }) => name)), results, signal);
  await context.keyring.update((record) => withPending(record, machines, () => ({ certificates: undefined })));
  if (paused) throw paused.error;
  if (hasFailed) return false;
  // Only now does every engine accept the new one.
  if (await pathExists(context.folder.clientCertificates))
    await ensureClientCertificates(context.folder, await context.keyring.authority());
  return true;
}

/** Ends what an interrupted or failed run has left of its rollout on these machines. */
async function settle(
  context: ClusterContext,
  names: ReadonlySet<string>,
  results: Stepping["results"],
  signal: AbortSignal,
): Promise<void> {
  const { journal } = context;
  // After a restart of the leader, nodes take some seconds to report again.
  if (names.size > 0 && (await observeKnownNodes(context, signal)).nodes)
    await endInterrupted(context, { manager: await managerNow(context, signal) }, signal);
  await journal.closeOpen(
    ({ operation, on }) => ["bootstrap", "update", "upgrade"].includes(operation) && names.has(on),
  );
  await closeRollout(context, "apply", signal, (name) => names.has(name));
  for (const name of names) if (!results.failed.has(name)) await results.ready(name);
}
