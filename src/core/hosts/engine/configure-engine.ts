import type { Effect } from "../../../state/events.ts";
import { retry } from "../../../util/async/retry.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { inspecting } from "../../../util/read-only.ts";
import type { HostFacts } from "../inspect/facts.ts";
import { daemonJsonFile, serviceDropInFile, socketDropInFile, strayLinksFile, tlsGuardFile } from "../steps/paths.ts";
import { type Fields, field, mustRunScript, runScript, type Script, type ScriptResult } from "../steps/script.ts";
import { type InspectContext, type Inspection, inspectingFirst, type Step, type StepContext } from "../steps/step.ts";
import { applicationFor, keysAround, tlsAddress } from "./configuration.ts";
import { type EngineFit, isUnconfigured, keptFit, mtusOf, newFit, requireFreeBridges, usualMtu } from "./engine-fit.ts";
import { type LastLog, lastLog, readLastLog } from "./engine-log.ts";
import { requireSameStorage } from "./engine-storage.ts";
import {
  type Application,
  applicationFailures,
  applicationScript,
  configurationScript,
  endpoint,
  validationScript,
} from "./engine-unit.ts";
import { gatewayFor } from "./gateway-bridge.ts";
import { requireRoomToRestart } from "./restart-room.ts";
import { tryProxy } from "./try-proxy.ts";

/** Reads what {@link configureEngine} compares. */
export const reading: Script = { title: "read the engine's configuration", text: configurationScript };

/**
 * Configures the engine: merges our keys into daemon.json, adds the TLS endpoint as a drop-in of docker.socket, and makes sure
 * that the engine runs, starts at boot and answers. The engine is restarted only if files that it reads have changed since its
 * last start, including changes by a run that was cut off.
 *
 * Engines in a swarm are restarted one at a time.
 *
 * @throws BeltError `guard.*` if the swarm cannot afford the restart, `engine.unfit` for conflicting settings and for those
 *   that would hide a node's state, `engine.unreachable` if the engine does not start.
 */
export const configureEngine: Step = inspectingFirst({
  phase: "configure",
  title: "Engine configuration",
  reads: reading,
  look: async (context, signal) => {
    const fields = await mustRunScript(context.connection, reading, signal);
    requireFreeBridges(context, fields);
    const fit = keptFit(fields) ?? (await firstFit(context, fields));
    const application = applicationFor(context, fields, fit);
    context.facts = {
      ...context.facts,
      // Overlay pools are chosen later, and must avoid them.
      networks: [...context.facts.networks, ...(fit?.pools ?? [])],
      fittedMtu: application || keptFit(fields) ? fit?.mtu : undefined,
      gateway: gatewayFor(context, fields, fit),
    };
    if (application?.restart) await requireSameStorage(context, keysAround(context, fields, application), signal);
    const detail = detailOf(context);
    if (application !== undefined)
      return {
        detail,
        changes: changesOf(application, fields, context.facts),
        restarts: application.restart && context.facts.engineActive,
        act: async (acting, inner) => {
          const wasDisabled = runsDisabled(fields, acting.facts);
          const isRolled = acting.facts.engineActive && acting.facts.swarmState;
          if (!isRolled && application.daemonJson !== undefined && field(fields, "applied") === "yes")
            acting.facts = { ...acting.facts, hasUntestedSettings: true };
          const effect = await bringUpAll(acting, application, inner);
          if (wasDisabled && effect === "changed") acting.note("docker.service was disabled; it starts at boot now");
          if (application.proxy.kind === "write") await tryProxy(acting, inner);
          return { effect, detail };
        },
      };
    if (field(fields, "service.ActiveState") === "active") return { detail, changes: [] };
    const wait: Inspection["act"] = async (acting, inner) => {
      await untilItAnswers(acting, inner);
      return { effect: "unchanged", detail };
    };
    return { detail, changes: [], act: wait };
  },
});

/** The fit of an engine that was never configured. One that runs is not restarted for it, unless its overlays would lose packets. */
async function firstFit(context: InspectContext, fields: Fields): Promise<EngineFit | undefined> {
  const { engineSpec, facts, isNode, machine } = context;
  if (!isUnconfigured(facts, fields)) return undefined;
  const runs = facts.engineActive || /^(active|activating|reloading)$/.test(field(fields, "service.ActiveState"));
  const isDue =
    !runs || applicationFor(context, fields, undefined)?.restart || (isNode && mtusOf(context).mtu < usualMtu);
  if (!isDue) return undefined;
  const isOurs = engineSpec.install !== "never" && !(machine.given && runs);
  return newFit(context, fields, isOurs && ((await context.rotatesLogs?.()) ?? true));
}

/**
 * Lets the engine read its certificates anew if it has not since they changed. Its other settings stay as they are, whatever the
 * cluster file says by now.
 */
export const readCertificatesAnew: Step = inspectingFirst({
  phase: "configure",
  title: "Engine configuration",
  reads: reading,
  look: async (context, signal) => {
    const fields = await mustRunScript(context.connection, reading, signal);
    const detail = detailOf(context);
    if (field(fields, "applied") !== "no") return { detail, changes: [] };
    const keep = { kind: "keep" } as const;
    const hasSocket = field(fields, "socket.LoadState") === "loaded";
    const files = { daemonJson: undefined, owned: undefined, dropIn: keep, proxy: keep };
    return {
      detail,
      changes: ["have the engine load its new certificates"],
      restarts: context.facts.engineActive,
      act: async (acting, inner) => ({
        effect: await bringUpAll(acting, { ...files, restart: true, hasSocket }, inner),
        detail,
      }),
    };
  },
});

function changesOf(
  { daemonJson, dropIn, isUnguarded, proxy, place }: Application,
  fields: Fields,
  facts: HostFacts,
): readonly string[] {
  const keys = fields.has("daemonJson")
    ? `set beltkit's keys in ${daemonJsonFile} (your own keys are kept)`
    : `write ${daemonJsonFile}`;
  return [
    ...(dropIn.kind === "write" ? [`write ${socketDropInFile}: the engine's TLS endpoint`] : []),
    ...(isUnguarded ? [`write ${tlsGuardFile}: the engine does not start without TLS`] : []),
    ...(fields.has("keepsStrayLinks") ? [`write ${strayLinksFile}: remove leftover overlay links at each start`] : []),
    ...(dropIn.kind === "remove" ? [`remove ${socketDropInFile}: engine.api is off`] : []),
    ...(proxy.kind === "keep" ? [] : [`${proxy.kind} ${serviceDropInFile}: the engine's proxy`]),
    ...(daemonJson === undefined ? [] : [keys]),
    ...(place ? ["update the address that the engine advertises to the swarm"] : []),
    ...(facts.engineActive || facts.engineVersion === undefined ? [] : ["start the engine, and enable it at boot"]),
    ...(runsDisabled(fields, facts) ? ["enable the engine at boot"] : []),
  ];
}

function runsDisabled(fields: Fields, { engineActive }: HostFacts): boolean {
  return engineActive && field(fields, "service.UnitFileState") === "disabled";
}

/** Changes nothing if restarts of engines are paused when its turn comes. */
async function bringUpAll(context: StepContext, application: Application, signal: AbortSignal): Promise<Effect> {
  const restarts = application.restart && context.facts.engineActive;
  if (restarts) {
    context.beforeRestart?.();
    if (context.facts.freeDiskMiB <= 0) await requireRoomToRestart(context.connection, signal);
  }
  let effect: Effect = "unchanged";
  const work = async (): Promise<void> => {
    if (restarts) await noteRestart(context, signal);
    await context.beforeChange();
    await configureBy(context, { title: "configure the engine", text: applicationScript(application) }, signal);
    await untilItAnswers(context, signal);
    effect = "changed";
  };
  if (restarts && context.facts.swarmState && context.rolling) {
    const { daemonJson } = application;
    // Asked before tasks leave the machine for its restart.
    if (daemonJson !== undefined) {
      const script = { title: "validate the engine's new settings", text: validationScript(daemonJson) };
      await inspecting(() => configureBy(context, script, signal));
    }
    await context.rolling(work, signal);
  } else await work();
  context.facts = { ...context.facts, engineActive: true };
  return effect;
}

async function noteRestart(context: StepContext, signal: AbortSignal): Promise<void> {
  const running = await runningContainers(context, signal);
  if (running > 0)
    context.note(
      `restarting the engine stops or moves ${running === 1 ? "1 running container" : `${running} running containers`}`,
    );
  else if (context.facts.swarmState) context.note("restarting the engine of a swarm node");
}

/** 0 if the engine does not answer: it is about to be restarted anyway. */
async function runningContainers(context: StepContext, signal: AbortSignal): Promise<number> {
  try {
    return (await context.engine.info(signal)).containersRunning;
  } catch (error) {
    signal.throwIfAborted();
    if (isBeltError(error) && error.code.startsWith("engine.")) return 0;
    throw error;
  }
}

/** Runs a script that changes the engine's configuration and starts it. It ends as {@link applicationFailures} says. */
export async function configureBy(context: StepContext, script: Script, signal: AbortSignal): Promise<ScriptResult> {
  const { name } = context.machine;
  const result = await runScript(context.connection, { deadlineMs: 180_000, ...script }, signal);
  if (result.code === 0) return result;
  if (result.code === applicationFailures.configurationRefused) {
    throw new BeltError(
      "engine.unfit",
      `${name}: the engine rejects the new daemon.json: ${lastLog(result.output).text}`,
      {
        hint: "correct engine.daemon in the cluster file; nothing was changed on the host",
      },
    );
  }
  if (result.code === applicationFailures.notStarted) throw unreachable(context, lastLog(result.output));
  throw new BeltError("ssh.command-failed", `${name}: cannot configure the engine: ${lastLog(result.output).text}`, {
    hint: `check the host: belt ssh ${name}`,
  });
}

const startRetries = {
  attempts: 20,
  withinMs: 120_000,
  firstDelayMs: 50,
  maxDelayMs: 2_000,
  factor: 2,
  retryIf: () => true,
} as const;

async function untilItAnswers(context: StepContext, signal: AbortSignal): Promise<void> {
  try {
    await retry(startRetries, context, signal, () => context.engine.version(signal));
  } catch (cause) {
    signal.throwIfAborted();
    throw unreachable(context, await readLastLog(context.connection, signal), cause);
  }
}

function unreachable(
  { machine: { name }, canRecover }: Pick<StepContext, "machine" | "canRecover">,
  { text, isAboutSwarm, damaged }: LastLog,
  cause?: unknown,
): BeltError {
  const isDamaged = canRecover === true && isAboutSwarm && damaged !== "tasks";
  const next = damaged
    ? "One of its files is damaged. To see the repair: belt doctor"
    : `see why: belt ssh ${name} -- sudo journalctl -u docker -n 50`;
  return new BeltError("engine.unreachable", `${name}: the engine does not start: ${text}`, {
    hint: isDamaged ? "Recover the manager: belt recover" : next,
    retryable: !isDamaged && !damaged,
    cause,
  });
}

function detailOf(context: InspectContext): string {
  const address = tlsAddress(context);
  const version = `Docker Engine ${context.facts.engineVersion ?? ""}`.trim();
  return address === undefined ? `${version}, no TLS endpoint` : `${version}, TLS on ${endpoint(address)}`;
}
