import { z } from "zod";
import { type ClusterContext, type EngineContext, emit, machinesByName, reach } from "../../core/context.ts";
import type { Leader } from "../../core/observe/leader.ts";
import type { PhaseResult } from "../../core/run/results.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import { text } from "../../swarm/api/values.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import {
  isPushedReference,
  parseImageName,
  pushedPath,
  refersTo,
  type StoredImage,
} from "../../swarm/image-reference.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { messageOf } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { pushedTo } from "./pushed-label.ts";
import { deliver, inspectImage, type Outgoing, Staging } from "./transfer.ts";

/** Finds the machines that have images, and asks their engines. */
export type RelayContext = EngineContext & Pick<ClusterContext, "fleet" | "id" | "journal" | "spec">;

/** The pushed images that services use, from the nodes that have them. Each is fetched once, however many machines get it. */
export interface Relay extends AsyncDisposable {
  /** `paths` are the repositories of the images that the machine has afterwards. */
  bringTo(session: Session): Promise<PhaseResult & { readonly paths: readonly string[] }>;
}

/** An image of a service. */
export interface Needed {
  readonly name: string;
  readonly path: string;
  /** Whether only a rollback would use it. */
  readonly isPrevious: boolean;
}

/** How many nodes are asked for an image at a time, and for how long. */
const [mostAsked, answerMs] = [8, 15_000];

/** `undefined` if no service uses a pushed image. `holders` are the nodes that got a push. */
export async function openRelay(
  context: RelayContext,
  { leader, holders }: { readonly leader: Leader; readonly holders: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<Relay | undefined> {
  const machines = await machinesByName(context, signal);
  const services = await leader.managers.calls.list("/services", serviceSchema, signal);
  const needed = neededBy(services, new Set(holders.flatMap(pushedTo)));
  if (needed.length === 0) return undefined;
  const staging = new Staging(context.deps.clock, signal);
  const found = new Map<Needed, Promise<readonly Outgoing[]>>();
  const find = (image: Needed): Promise<readonly Outgoing[]> => {
    const likely = holders.filter((node) => pushedTo(node).includes(image.path));
    const among = (nodes: readonly SwarmNode[]): Promise<readonly Outgoing[]> => {
      const ids = new Set(nodes.map(machineOf));
      const sources = [...machines.values()].filter(({ id, state }) => ids.has(id) && state.kind === "running");
      return search(context, { image, sources, staging }, signal);
    };
    // Under one name, each node has only the variant for its own processor.
    const kinds = [...Map.groupBy(likely, ({ platform }) => platform?.architecture).values()];
    return found.getOrInsertComputed(image, () => Promise.all(kinds.map(among)).then((all) => all.flat()));
  };
  return {
    bringTo: async (session) => {
      const { name: machine } = session.machine;
      const paths: string[] = [];
      let [isChanged, sentBytes] = [false, 0];
      for (const image of needed)
        try {
          const platforms = await find(image);
          if (platforms.length === 0) throw new Error("no reachable node has the image");
          const sent = await deliver(context, { session, offer: async () => platforms }, signal);
          isChanged ||= sent.isChanged;
          sentBytes += sent.sentBytes;
          paths.push(image.path);
        } catch (error) {
          signal.throwIfAborted();
          if (!image.isPrevious) emit(context, { event: "note", machine, message: lacking(machine, image, error) });
        }
      return { paths, effect: isChanged ? "changed" : "unchanged", detail: `${bytesText(sentBytes)} relayed` };
    },
    [Symbol.asyncDispose]: () => staging[Symbol.asyncDispose](),
  };
}

function lacking(machine: string, { name }: Needed, error: unknown): string {
  const fix = isPushedReference(name)
    ? "redeploy the stack that uses it with --push"
    : quoteCommand(["belt", "push", name, "--nodes", machine]);
  return `joins without the image ${name}: ${messageOf(error).replace(`${machine}: `, "")}. To send the image: ${fix}`;
}

const specSchema = z
  .object({ TaskTemplate: z.object({ ContainerSpec: z.object({ Image: text }).nullish() }).nullish() })
  .nullish()
  .transform((spec) => spec?.TaskTemplate?.ContainerSpec?.Image ?? "");
const serviceSchema = z
  .object({ Spec: specSchema, PreviousSpec: specSchema })
  .transform(({ Spec, PreviousSpec }) => ({ image: Spec, previous: PreviousSpec }));

/**
 * The images of services that were pushed, if their repositories are among `paths`. A name with a digest is from a registry. Plain names
 * come last, because a reference brings the names that it has on its source. Pure.
 */
export function neededBy(
  services: readonly { readonly image: string; readonly previous: string }[],
  paths: ReadonlySet<string>,
): readonly Needed[] {
  const current = new Set(services.map(({ image }) => image));
  const needed = [...new Set([...services.map(({ previous }) => previous), ...current])].flatMap((name) => {
    const parsed = parseImageName(name);
    const path = parsed?.tagged && pushedPath(parsed);
    return path && (paths.has(path) || isPushedReference(name)) ? [{ name, path, isPrevious: !current.has(name) }] : [];
  });
  return needed.toSorted((a, b) => Number(isPushedReference(b.name)) - Number(isPushedReference(a.name)));
}

interface Search {
  readonly image: Needed;
  readonly sources: readonly Machine[];
  readonly staging: Staging;
}

interface Copy {
  readonly calls: EngineCalls;
  readonly stored: StoredImage;
  readonly reference: string;
}

/** The versions of an image that nodes have, the last pushed first: a node that was off has an older one under the same name. */
async function search(
  context: RelayContext,
  { image, sources, staging }: Search,
  signal: AbortSignal,
): Promise<readonly Outgoing[]> {
  const copies: Copy[] = [];
  for (let from = 0; from < sources.length && copies.length === 0; from += mostAsked) {
    const asked = sources.slice(from, from + mostAsked).map((machine) => copyOn(context, machine, image, signal));
    copies.push(...(await Promise.all(asked)).flatMap((copy) => copy ?? []));
  }
  copies.sort((a, b) => b.stored.taggedMs - a.stored.taggedMs);
  return copies.map(({ stored, reference }) => ({
    ...stored,
    name: image.name,
    reference,
    tags: stored.tags.filter((tag) => pathOf(tag) === image.path),
    content: async (presentLayers) => {
      let failure: unknown;
      for (const copy of copies.filter((one) => one.reference === reference))
        try {
          const content = await staging.export(copy.calls, copy.stored, presentLayers);
          if (refersTo(reference, content)) return content;
          throw new Error(`on ${copy.calls.name}, ${reference} is not the image that was pushed`);
        } catch (error) {
          failure = error;
        }
      throw failure;
    },
  }));
}

async function copyOn(
  context: RelayContext,
  machine: Machine,
  { name, path }: Needed,
  signal: AbortSignal,
): Promise<Copy | undefined> {
  const late = { ms: answerMs, what: `${machine.name} did not answer` };
  return await withDeadline(late, context.deps.clock, signal, async (inner) => {
    const { calls } = await reach(context, machine, inner);
    const stored = await inspectImage(calls, name, inner);
    const reference = [name, ...(stored?.tags ?? [])].find((tag) => isPushedReference(tag) && pathOf(tag) === path);
    return stored && reference !== undefined ? { calls, stored, reference } : undefined;
  }).catch(() => void signal.throwIfAborted());
}

function pathOf(tag: string): string | undefined {
  const parsed = parseImageName(tag);
  return parsed && pushedPath(parsed);
}
