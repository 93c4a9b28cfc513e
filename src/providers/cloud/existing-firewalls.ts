import { z } from "zod";
import type { Problem } from "../provider.ts";

/** The option for existing firewalls, for clouds where several of them can be around one machine. */
export const firewallsOption = z
  .array(z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]*$/, { error: "must be the name or the id of a firewall" }))
  .max(3)
  .optional()
  .describe(
    "Existing firewalls around new machines, by name or id. What they let in is open beside what the file opens. belt down leaves them.",
  );

/** Something with an id and a name. */
interface Named {
  readonly id: string | number;
  readonly name: string;
}

/** The firewalls that the option names, and the words for which there is none. */
export function namedIn<T extends Named>(
  all: readonly T[],
  names: readonly string[],
): { readonly found: readonly T[]; readonly missing: readonly string[] } {
  const isIt = (name: string) => (one: Named) => one.name === name || String(one.id) === name;
  return {
    found: all.filter((one) => names.some((name) => isIt(name)(one))),
    missing: names.filter((name) => !all.some(isIt(name))),
  };
}

/** Reports firewalls that do not exist; `where` is the option, such as `hetzner.firewalls`. */
export function firewallProblems(missing: readonly string[], where: string): readonly Problem[] {
  return missing.map((name) => ({ message: `there is no firewall ${name}`, hint: `Correct ${where}.` }));
}
