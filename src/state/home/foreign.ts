import { BeltError, isBeltError } from "../../util/errors.ts";
import { clusterNames, type Home } from "./home.ts";
import { isOurs, isUnmarked, markAsOurs } from "./origin.ts";

/** A `.belt` that came from elsewhere: with a clone, a copy or an archive. */
export interface ForeignHome extends Home {
  /** The names of the clusters in it. */
  readonly clusters: readonly string[];
  /** Whether an earlier release may have made it here: it has no mark of where it was made. */
  readonly mayBeEarlier?: boolean;
}

/** Decides whether a `.belt` from elsewhere may be used; a yes is stored in it. */
export type TrustFolder = (home: ForeignHome) => Promise<boolean> | boolean;

/**
 * Returns the home once it may be used. A home from elsewhere could contain someone else's hosts, users, jump hosts and provider
 * options, so the user must trust it first, once. One without a mark needs no trust if this host's records show that it was made here.
 *
 * @throws BeltError `state.foreign` if it is not trusted, and any error of `trust`.
 */
export async function admitted(
  home: Home,
  trust: TrustFolder,
  env: Readonly<Record<string, string | undefined>>,
): Promise<Home> {
  if (await isOurs(home.path)) return home;
  const mayBeEarlier = await isUnmarked(home.path);
  const isProven = mayBeEarlier && (await (await import("./earlier-home.ts")).wasUsedHere(home, env));
  if (!isProven && !(await trust({ ...home, clusters: await clusterNames(home), mayBeEarlier }))) {
    const origin = mayBeEarlier
      ? "was made by an earlier release or copied from elsewhere,"
      : "was copied or cloned from elsewhere";
    throw new BeltError("state.foreign", `${home.path} ${origin} and is not trusted`, {
      hint: "Review its contents, then run the same command with --trust-folder.",
    });
  }
  await markAsOurs(home.path).catch((error: unknown) => {
    if (!isBeltError(error, "disk.refused")) throw error; // a read-only folder needs confirmation each time
  });
  return home;
}
