import { BeltError } from "../../../util/errors.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import type { StackFiles } from "../types.ts";
import { askClient, type Client } from "./client.ts";
import { hintFor } from "./refusals.ts";
import { isAboutKeys, type RefusedKey, refusedKeys } from "./refused-keys.ts";
import { placesIn, type Source, type Sources } from "./sources.ts";
import { asStackReads } from "./variables.ts";

/** Files that the client has refused, and what is known about them. */
export interface Refusal {
  readonly stack: StackFiles;
  readonly sources: Sources;
  readonly stderr: string;
  /** Those about variables, which are often the cause, and all that is missing. */
  readonly warnings: readonly string[];
  /** The note about a `.env` that was not read, if there is one. */
  readonly unread: readonly string[];
  readonly hide: (text: string) => string;
}

/** One error with all that the client refuses in the files. */
export async function explainRefusal(client: Client, refusal: Refusal, signal: AbortSignal): Promise<BeltError> {
  const { stack, sources, warnings, unread, hide } = refusal;
  const keys: RefusedKey[] = [];
  const said = hide(reasonIn(refusal.stderr)) || "the docker client failed";
  // After a fault of syntax, the keys of a file are guesswork.
  for (const file of said.startsWith("yaml:") ? [] : sources.files)
    for (const key of await refusedIn(client, refusal, file, signal))
      keys.push({ ...key, message: visibleLine(`${file.name}:${key.line}: ${hide(key.message)}`) });
  const isCovered = keys.length > 0 && isAboutKeys(said);
  const title = isCovered ? `docker stack refuses ${keys.length === 1 ? "1 key" : `${keys.length} keys`}` : said;
  const only = isCovered && keys.length === 1 ? keys[0] : undefined;
  const lines = [
    ...keys.map(({ message, hint }) => (only ? message : `${message}. ${visibleLine(hint)}`)),
    ...warnings,
  ];
  const hint = only?.hint ?? (isCovered ? "Correct these keys; nothing was deployed." : hintFor(said));
  return new BeltError("usage.invalid", [`${stack.files.join(", ")}: ${title}`, ...lines].join("\n  "), {
    reason: "bad-file",
    hint: [hint, ...unread].join(" "),
  });
}

/** The client checks each file by itself, before it merges them. */
async function refusedIn(
  client: Client,
  { stack, sources }: Refusal,
  file: Source,
  signal: AbortSignal,
): Promise<readonly RefusedKey[]> {
  const placed = await placesIn(file);
  if (placed === undefined) return [];
  return await refusedKeys(
    placed.root,
    (text) => asStackReads("", text, (name) => sources.variables.get(name)).value,
    async (text) => {
      const alone = { ...sources, files: [{ ...file, argument: "-", text }] };
      return reasonIn((await askClient(client, { name: stack.name }, alone, signal)).stderr);
    },
  );
}

/** The client's words, less the values that it quotes. */
function reasonIn(stderr: string): string {
  return stderr
    .replace(/(invalid interpolation format for \S+): "(?!required variable).*/, "$1")
    .replace(/variable '.*' (?:contains|has) white ?spaces|no variable name on line .*/, "a line is not NAME=VALUE")
    .replace(/(invalid utf8 bytes at line \d+).*/, "$1")
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("Ignoring "))
    .slice(0, 12)
    .join("\n");
}
