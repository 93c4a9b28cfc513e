import { z } from "zod";
import { answerDeadlineMs, type LiveCluster, reach } from "../../../core/context.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import type { Requests } from "../../../swarm/api/calls.ts";
import type { SwarmNode } from "../../../swarm/engine.ts";
import { noRegistry, parseImageName } from "../../../swarm/image-reference.ts";
import { imageOf, labelOf, loginLabel, pushedNameOf } from "../../../swarm/stacks/spec.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { isBeltError, messageOf } from "../../../util/errors.ts";
import { belt, type Finding, finding } from "../../../util/finding.ts";
import { distributionCall } from "../desired.ts";
import type { StackPlan } from "../plan.ts";
import { nodeNames } from "./finding.ts";
import type { Subject } from "./subject.ts";

/** How a node stands to an image. `lacks`: it may still be able to pull it. `unknown`: it could not be asked. */
type Supply = "gets" | "never" | "lacks" | "unknown";

interface Setting {
  readonly plan: StackPlan;
  readonly managers: OpenSwarm;
}

/** Finds new tasks whose image the nodes may not get. The swarm stops a healthy task before it learns that. */
export async function missingImages(
  context: LiveCluster,
  { subjects, ...setting }: Setting & { readonly subjects: readonly Subject[] },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const found = await forAll(subjects, async (subject): Promise<readonly Finding[]> => {
    const { name, spec, before, mayRunOn } = subject;
    const image = imageOf(spec);
    const { isInPlace, desired } = setting.plan;
    if (!before || (imageOf(before) === image && !isInPlace) || !desired.unpinned?.has(name)) return [];
    const supplies = await forAll(mayRunOn, (node) => supplyOn(context, { ...setting, subject, node }, signal));
    if (supplies.every((one) => one === "gets")) return [];
    const told = (supply: Supply, say: (names: string) => string): readonly string[] => {
      const nodes = mayRunOn.filter((_, index) => supplies[index] === supply);
      return nodes.length > 0 ? [say(nodeNames(nodes))] : [];
    };
    const facts = [
      ...told("never", (names) => `is not on ${names}, and no registry has it`),
      ...told("lacks", (names) => `is not on ${names}, and was not confirmed to be in a registry`),
      ...told("unknown", (names) => `could not be checked on ${names}`),
    ];
    const isCertain = supplies.every((one) => one === "never");
    const risk = isCertain
      ? "no new task can start"
      : `on nodes that cannot pull it, ${isInPlace ? "new tasks will fail to start" : "the update may stop the old tasks and fail to start new ones"}`;
    const message = `${name} ${isInPlace ? "uses" : "changes to"} the image ${image}, which ${facts.join("; it ")}: ${risk}`;
    const fix = isInPlace
      ? `To send the same image to the nodes from a computer that has it, run: ${belt("push", pushedNameOf(spec) ?? image)}.`
      : `Check the image's name. To send a local image to the nodes, deploy with --push, or run: ${belt("push", image)}.`;
    return [finding(isCertain ? "problem" : "warning", "placement.no-image", name, message, fix)];
  });
  return found.flat();
}

/** Asks the node itself, since it may reach a registry or a mirror that the manager does not. */
async function supplyOn(
  context: LiveCluster,
  { plan, managers, subject, node }: Setting & { readonly subject: Subject; readonly node: SwarmNode },
  signal: AbortSignal,
): Promise<Supply> {
  const { machine } = managers.observed.machines.find((one) => one.node?.id === node.id) ?? {};
  if (!machine || node.status === "down") return "unknown";
  const image = imageOf(subject.spec);
  const login = plan.desired.logins.get(subject.name);
  // The swarm keeps an earlier login, with which a registry may show more.
  const hasOtherLogin = !login && labelOf(plan.live.services.get(subject.name)?.spec ?? {}, loginLabel) !== undefined;
  let supply: Supply = "unknown";
  const ask = async (inner: AbortSignal): Promise<Supply> => {
    const { calls } = await reach(context, machine, inner);
    try {
      await calls.get(`/images/${encodeURI(image)}/json`, z.unknown(), inner);
      return "gets";
    } catch (error) {
      if (!isBeltError(error, "engine.missing")) throw error;
    }
    if (image.startsWith(noRegistry)) return "never";
    supply = "lacks";
    if (plan.desired.unpinned?.get(subject.name) === "unasked") return supply;
    try {
      await calls.send(distributionCall(image, login), z.unknown(), inner);
      return "gets";
    } catch (error) {
      const isAbsent = /manifest unknown|name unknown/i.test(messageOf(error));
      return isAbsent && !hasOtherLogin && !(await isMirrored(calls, image, inner)) ? "never" : supply;
    }
  };
  const late = { ms: answerDeadlineMs, what: `${machine.name} did not answer` };
  return await withDeadline(late, context.deps.clock, signal, ask).catch(() => {
    signal.throwIfAborted();
    return supply;
  });
}

const mirrorsSchema = z.object({ RegistryConfig: z.object({ Mirrors: z.array(z.string()).nullish() }).nullish() });

/** The answer about an image of Docker Hub may be a mirror's, while a pull goes on to the next source. */
async function isMirrored(calls: Requests, image: string, signal: AbortSignal): Promise<boolean> {
  if (/^(?:[^/]*[.:][^/]*|localhost)\//.test(parseImageName(image)?.repository ?? "")) return false;
  return Boolean((await calls.get("/info", mirrorsSchema, signal)).RegistryConfig?.Mirrors?.length);
}
