import { BeltError } from "../util/errors.ts";

/**
 * The version of what belt keeps in the swarm; without the label it is 1. On one of belt's configs, it is the version of that
 * config's labels and content. On the swarm itself, it is that of all other `belt.*` labels, wherever they are.
 */
export const formatLabel = "belt.format";

const newest = 1;

/** The label for a config that is written. */
export const currentFormat = { [formatLabel]: String(newest) } as const;

/**
 * Refuses an object in a format that this belt does not know.
 *
 * @param what the object, for the message.
 * @throws BeltError `state.newer`
 */
export function requireKnownFormat(
  { labels }: { readonly labels: Readonly<Record<string, string>> },
  what: string,
): void {
  const newer = newerFormat(labels[formatLabel], newest, what);
  if (newer) throw newer;
}

/** The error `state.newer`, unless a stored version is at most `known`. Data without a version has version 1. */
export function newerFormat(format: string | undefined, known: number, what: string): BeltError | undefined {
  if (format === undefined || (/^\d+$/.test(format) && Number(format) <= known)) return undefined;
  return new BeltError("state.newer", `a newer version of beltkit wrote ${what} (format ${format.slice(0, 20)})`, {
    hint: "Upgrade beltkit to that version or a newer one, also on the watchers. This version does not modify data in that format.",
  });
}

/** Refuses a swarm whose `belt.*` labels this belt may misread. @throws BeltError `state.newer` */
export function requireKnownLabels(swarm: Parameters<typeof requireKnownFormat>[0]): void {
  requireKnownFormat(swarm, "belt's labels in the swarm");
}
