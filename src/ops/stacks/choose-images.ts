import { emit, type LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { type Platform, platformsText, runningOn } from "../../swarm/image-reference.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { nodePlatforms } from "../../swarm/tasks/platforms.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";

/** What services name in place of an image, and whether belt sends that. */
export interface Chosen {
  readonly reference: string;
  readonly isSent: boolean;
}

interface Choosing {
  readonly images: readonly string[];
  readonly managers: OpenSwarm;
  /** The platforms that an image's registry has under a digest; `undefined` if it does not know that. */
  published(image: string, pinned: string): Promise<readonly Platform[] | undefined>;
}

/**
 * Chooses for each image that this host's engine has. One that it has pulled for another platform than that of the nodes comes from its
 * registry, by the same digest.
 *
 * @throws BeltError `engine.unfit` if no one image runs on all nodes that take tasks.
 */
export async function referencesToPush(
  context: LiveCluster,
  { images, managers, published }: Choosing,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Chosen>> {
  const { findPushable } = await import("../images/push.ts");
  const platforms = await platformsOfNodes(managers, signal);
  const found = await findPushable(context, { images, platforms }, signal);
  const note = (message: string) => emit(context, { event: "note", message: `not pushed, because ${message}` });
  const absent = images.filter((image) => !found.has(image));
  if (absent.length > 0) note(`the local Docker engine has no such image: ${absent.join(", ")}`);
  const chosen = new Map<string, Chosen>();
  for (const [image, { references, lacking, offered, digest }] of found) {
    const [reference] = references;
    if (reference !== undefined && references.length === 1 && lacking.length === 0) {
      chosen.set(image, { reference, isSent: true });
      continue;
    }
    // The digest tells a pulled image from a build of the same name, for which the registry's image is no substitute.
    const pinned = image.includes("@") ? image : digest && `${image}@${digest}`;
    const has = pinned && (await published(image, pinned));
    if (has && platforms.every((one) => runningOn(one, has))) {
      note(`the nodes can pull the same image from its registry for ${platformsText(platforms)}: ${image}`);
      chosen.set(image, { reference: pinned, isSent: false });
      continue;
    }
    const wanted = platformsText(platforms).replaceAll(" ", "");
    const [message, hint] =
      lacking.length > 0
        ? [
            `${image} is for ${platformsText(offered)}, and there are nodes with ${platformsText(lacking)}`,
            `Build it with docker build --platform ${wanted}, or fetch it with docker pull --platform ${wanted}.`,
          ]
        : [
            `the nodes have several platforms (${wanted}), but --push can give a service only one platform of ${image}`,
            `Send each node the image for its platform with belt push ${quoteArgument(image)}, then deploy without --push.`,
          ];
    throw new BeltError("engine.unfit", message, { hint: `Nothing was changed. ${hint}` });
  }
  return chosen;
}

/** The platforms of belt's machines that take tasks, without repeats. */
async function platformsOfNodes(managers: OpenSwarm, signal: AbortSignal): Promise<readonly Platform[]> {
  const open = new Set(managers.observed.machines.flatMap(({ node }) => (node && isOpen(node) ? [node.id] : [])));
  const platforms = [...(await nodePlatforms(managers.calls, signal))].flatMap(([id, one]) =>
    open.has(id) ? [[platformsText([one]), one] as const] : [],
  );
  return [...new Map(platforms).values()];
}
