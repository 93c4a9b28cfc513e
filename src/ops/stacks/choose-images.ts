import { emit, type LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { RawObject, SwarmNode } from "../../swarm/engine.ts";
import { type Platform, platformsText, runningOn } from "../../swarm/image-reference.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { nodePlatforms } from "../../swarm/tasks/platforms.ts";
import { BeltError } from "../../util/errors.ts";
import { nodeNames } from "./compare/finding.ts";

/** What services name in place of an image, and whether belt sends that. */
export interface Chosen {
  readonly reference: string;
  readonly isSent: boolean;
  /** The scheduler's list of platforms, if the image does not run on all nodes. */
  readonly platforms?: readonly RawObject[];
}

interface Choosing {
  readonly images: readonly string[];
  readonly managers: OpenSwarm;
  /** The platforms that an image's registry has under a digest; `undefined` if it does not know that. */
  published(image: string, pinned: string): Promise<readonly Platform[] | undefined>;
}

/**
 * Chooses for each image that this host's engine has. One that it has pulled for another platform than that of the nodes comes from its
 * registry, by the same digest. Otherwise an image for only some of the nodes keeps its services on those.
 *
 * @throws BeltError `engine.unfit` if an image runs on no node that takes tasks.
 */
export async function referencesToPush(
  context: LiveCluster,
  { images, managers, published }: Choosing,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Chosen>> {
  const { findPushable, receivingNodes } = await import("../images/push.ts");
  const nodes = receivingNodes(managers.observed);
  const platforms = nodePlatforms(nodes.some(isOpen) ? nodes.filter(isOpen) : nodes);
  const found = await findPushable(context, { images, platforms: nodePlatforms(nodes) }, signal);
  const note = (message: string) => emit(context, { event: "note", message: `not pushed, because ${message}` });
  const absent = images.filter((image) => !found.has(image));
  if (absent.length > 0) note(`the local Docker engine has no such image: ${absent.join(", ")}`);
  const chosen = new Map<string, Chosen>();
  for (const [image, { reference, offered, digest }] of found) {
    const lacking = platforms.filter((one) => !runningOn(one, offered));
    // The digest tells a pulled image from a build of the same name, for which the registry's image is no substitute.
    const pinned = image.includes("@") ? image : digest && `${image}@${digest}`;
    const has = lacking.length > 0 && pinned && (await published(image, pinned));
    if (has && platforms.every((one) => runningOn(one, has))) {
      note(`the nodes can pull the same image from its registry for ${platformsText(platforms)}: ${image}`);
      chosen.set(image, { reference: pinned, isSent: false });
      continue;
    }
    if (reference === undefined || (lacking.length > 0 && lacking.length === platforms.length)) {
      const wanted = platformsText(platforms).replaceAll(" ", "");
      const message = `${image} is for ${platformsText(offered)}, and there are nodes with ${platformsText(lacking)}`;
      throw new BeltError("engine.unfit", message, {
        hint: `Nothing was changed. Build it with docker build --platform ${wanted}, or fetch it with docker pull --platform ${wanted}.`,
      });
    }
    const served = nodes.filter((node) => nodePlatforms([node]).every((one) => runningOn(one, offered)));
    if (lacking.length > 0)
      emit(context, {
        event: "note",
        message: `${image} is not built for ${platformsText(lacking)}, so its services can run only on ${nodeNames(served)}`,
      });
    chosen.set(image, {
      reference,
      isSent: true,
      ...(served.length < nodes.length && { platforms: allowing(served) }),
    });
  }
  return chosen;
}

/** The list of platforms that lets a service onto such nodes. It has their own spelling, which the scheduler always matches. */
function allowing(nodes: readonly SwarmNode[]): readonly RawObject[] {
  const names = new Set(nodes.flatMap(({ platform }) => platform?.architecture ?? []));
  return [...names].sort().map((Architecture) => ({ Architecture, OS: "linux" }));
}
