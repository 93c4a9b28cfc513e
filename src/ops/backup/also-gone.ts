/** What no backup holds, and a restored cluster lacks. */

import { z } from "zod";
import { answerDeadlineMs, type ClusterContext, reach } from "../../core/context.ts";
import { dataOf } from "../../core/data/backup-names.ts";
import { maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { watcherFiles } from "../../core/hosts/watcher-files.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { type OpenSwarm, openSwarm } from "../../core/observe/open-swarm.ts";
import { fingerprintOf } from "../../ssh/public-key.ts";
import type { Backup } from "../../state/bundle.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { isPushedReference } from "../../swarm/image-reference.ts";
import { listServices } from "../../swarm/stacks/live.ts";
import { fitsOn, imageOf, labelOf, pushedNameOf, stackLabel } from "../../swarm/stacks/spec.ts";
import { resumedSpec } from "../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import { belt, findingLine } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { endLostAccess } from "../access/change-access.ts";
import { accessFindings, surveyAccess } from "../access/survey.ts";
import { pushedTo } from "../images/pushed-label.ts";
import { neededBy } from "../images/relay.ts";

/** One sentence for each thing that is gone, with the command that brings it back. `former` are the nodes in the backup. */
export async function alsoGone(
  context: ClusterContext,
  { backup, former }: { readonly backup: Backup; readonly former: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const managers = await openSwarm(context, signal);
  const gone = await Promise.all([
    context.spec.backup?.volumes ? lostDumps(managers, backup, signal) : [],
    lostImages(context, managers, former, signal),
    lostWatchers(context, managers, signal),
    lostGrants(context, managers, signal),
  ]);
  signal.throwIfAborted();
  return gone.flat();
}

/** A dump without a volume loads only into a running task, so its service cannot wait for it. */
async function lostDumps(managers: OpenSwarm, { swarm }: Backup, signal: AbortSignal): Promise<readonly string[]> {
  const [services, tasks] = await Promise.all([
    listServices(managers.calls, {}, signal),
    managers.tasks.history(signal),
  ]);
  const old = tasks.filter(({ atMs, isEnding }) => !isEnding && atMs < Date.parse(swarm.at));
  return services
    .filter(({ id }) => !old.some(({ serviceId }) => serviceId === id))
    .flatMap(({ name, spec }) =>
      dataOf(spec)
        .filter(({ isDumped, mount }) => isDumped && (!mount || mount.kind === "anonymous"))
        .map(
          (data) =>
            `${name} has no named volume, so it does not wait for its dump. If its data was in its container: ${belt("volume restore", data.name, "--replace")}`,
        ),
    );
}

async function lostImages(
  context: ClusterContext,
  { calls, observed }: OpenSwarm,
  former: readonly SwarmNode[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const specs = (await listServices(calls, {}, signal)).map(({ spec }) => spec);
  const images = specs.map((spec) => ({ image: imageOf(spec), previous: "" }));
  const machines = observed.machines.flatMap(({ machine, node }) => (node?.status === "ready" && machine) || []);
  const lines: string[] = [];
  for (const { name } of neededBy(images, new Set(former.flatMap(pushedTo)))) {
    const answers = await mapBounded(machines, maxQueriesAtOnce, async (machine) =>
      (await reach(context, machine, signal, answerDeadlineMs)).calls.get(`/images/${name}/json`, z.unknown(), signal),
    );
    const users = specs.filter((spec) => imageOf(spec) === name);
    const lacking = machines.filter((machine, index) => {
      const answer = answers[index];
      const node = observed.machines.find((one) => one.name === machine.name)?.node;
      const isNeeded = node && isOpen(node) && users.some((spec) => fitsOn(resumedSpec(spec), node));
      return isNeeded && answer?.status === "rejected" && isBeltError(answer.reason, "engine.missing");
    });
    if (lacking.length === 0) continue;
    const [spec = {}] = users;
    const [own, stack] = [pushedNameOf(spec) ?? name, labelOf(spec, stackLabel)];
    const fix = isPushedReference(name) && stack ? belt("stack deploy --push -c FILE", stack) : belt("push", own);
    lines.push(
      `The pushed image ${own} is missing on ${compressNames(lacking.map((one) => one.name))}. To send it: ${fix}`,
    );
  }
  return lines;
}

async function lostWatchers(
  { spec, sessions }: ClusterContext,
  { observed }: OpenSwarm,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const machines = (spec.watch?.machines ?? []).flatMap((name) => machinesIn(observed).get(name) ?? []);
  const text = `[ -e ${watcherFiles(spec.name).unitFile} ] || say gone yes`;
  const script = { title: "look for the watcher", readOnly: true, text };
  const answers = await mapBounded(machines, maxQueriesAtOnce, async (machine) =>
    mustRunScript(await sessions.connect(machine, answerDeadlineMs, signal), script, signal),
  );
  return machines.flatMap(({ name }, index) => {
    const answer = answers[index];
    if (answer?.status === "fulfilled" && !answer.value.has("gone")) return [];
    const state = answer?.status === "fulfilled" ? "is gone" : "could not be checked";
    return `The watcher on ${name} ${state}. To install it: ${belt("watch install", name)}`;
  });
}

/** Access that was given after the backup is known only to the surviving machines, so the new ones refuse it. */
async function lostGrants(
  context: ClusterContext,
  { observed }: OpenSwarm,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const survey = await surveyAccess(context, { machines: machinesIn(observed), hasSwarm: true }, signal);
  return accessFindings(survey)
    .filter(({ code }) => code === "access.unconfirmed")
    .map((one) => `After the restore, ${findingLine(one)}`);
}

/** Ends the access that only the backup vouches for. Returns a sentence for each operator, and one for the keys of its cluster file. */
export async function endLostOperators(context: ClusterContext, signal: AbortSignal): Promise<readonly string[]> {
  const lost = (await endLostAccess(context, signal)).map(({ name, until }) => {
    const days = String(Math.min(3650, Math.ceil((Date.parse(until) - context.deps.clock.now()) / 86_400_000)));
    return `The access file of ${name} no longer works, since that access may have ended after the backup. To give it again: ${belt("access add", name, "--days", days, "--overwrite")}`;
  });
  const keys = (await context.authorizedKeys().catch(() => [])).slice(1).map(fingerprintOf).join(", ");
  const ofFile = `New machines accept the keys of ssh.authorizedKeys: ${keys}. If one was removed after the backup, remove it again, and run: ${belt("up")}`;
  return keys ? [...lost, ofFile] : lost;
}
