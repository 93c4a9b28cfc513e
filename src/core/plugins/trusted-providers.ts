import path from "node:path";
import { z } from "zod";
import { type Home, makeHome } from "../../state/home/home.ts";
import type { Standing, UntrustedProvider } from "../../state/offered-provider.ts";
import type { Clock } from "../../util/async/clock.ts";
import { inodeOf } from "../../util/fs/file-contents.ts";
import { readTextIfThere, writeFileAtomic } from "../../util/fs/files.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { parseJson } from "../../util/text/json.ts";

const entry = z.object({ name: z.string(), sha256: z.string(), path: z.string(), at: z.string() });
const file = z.object({ version: z.literal(1), home: z.string(), trusted: z.array(entry) });
type Entry = z.infer<typeof entry>;

/** How many trusted versions of one provider are stored, so that clusters can use different ones. */
const remembered = 8;

/** Whether exactly this code is trusted in this home. */
export async function standingOf(home: Home, name: string, sha256: string): Promise<Standing> {
  const ours = (await read(home)).filter((one) => one.name === name);
  if (ours.some((one) => one.sha256 === sha256)) return "trusted";
  return ours.length > 0 ? "changed" : "new";
}

/** Stores that code is trusted; creates the home if needed. */
export async function remember(
  home: Home,
  provider: Pick<UntrustedProvider, "name" | "sha256" | "path">,
  clock: Clock,
): Promise<void> {
  if (isReadOnly()) return;
  const { name, sha256, path: where } = provider;
  await makeHome(home);
  const known = await read(home);
  const [others, ours] = [known.filter((one) => one.name !== name), known.filter((one) => one.name === name)];
  const fresh: Entry = { name, sha256, path: where, at: new Date(clock.now()).toISOString() };
  const document = {
    version: 1,
    home: await inodeOf(home.path),
    trusted: [...others, ...ours.slice(1 - remembered), fresh],
  };
  await writeFileAtomic(fileOf(home), `${JSON.stringify(document, undefined, 2)}\n`, 0o600);
}

/**
 * The trusted code of this home. A list from another home is ignored: a `.belt` that comes with someone else's project must not
 * decide what its user trusts. An unreadable list is ignored too: the user is then asked again.
 */
async function read(home: Home): Promise<readonly Entry[]> {
  const document = file.safeParse(parseJson(await readTextIfThere(fileOf(home)))).data;
  return document && document.home === (await inodeOf(home.path)) ? document.trusted : [];
}

function fileOf(home: Home): string {
  return path.join(home.path, "trusted-providers.json");
}
