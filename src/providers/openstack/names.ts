import { BeltError } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { didYouMean } from "../cloud/check.ts";

/** Anything that the cluster file can name. OpenStack lets several have one name. */
export interface Named {
  readonly id: string;
  readonly name: string;
}

/** What is looked for, for messages. */
export interface Wanted {
  /** `flavor` */
  readonly noun: string;
  /** The key of the cluster file that names it. */
  readonly key: string;
}

const mostListed = 30;

/** The item with this id or name. @throws BeltError `provider.refused` if there is none, or more than one. */
export function theOne<T extends Named>(all: readonly T[], name: string, { noun, key }: Wanted): T {
  const [one, ...others] = matching(all, name);
  if (one && others.length === 0) return one;
  if (one)
    throw refused(
      `${others.length + 1} ${noun}s have the name "${name}"`,
      `Set ${key} to the id of one of them: ${listed([one, ...others].map(({ id }) => id))}.`,
    );
  const names = all.map((item) => item.name || item.id);
  throw refused(`there is no ${noun} "${name}"`, didYouMean(name, names, choiceHint(key, names)));
}

/** The items with this id, or else with this name. */
export function matching<T extends Named>(all: readonly T[], name: string): readonly T[] {
  const byId = all.filter(({ id }) => id === name);
  return byId.length > 0 ? byId : all.filter((one) => one.name === name);
}

/** A hint with the values that a key can have. */
export function choiceHint(key: string, names: readonly string[]): string {
  return names.length === 0 ? `The project has none for ${key}.` : `Set ${key} to one of ${listed(names)}.`;
}

/** The error for something in the cluster file that this cloud cannot do. */
export function refused(message: string, hint: string): BeltError {
  return new BeltError("provider.refused", message, { hint });
}

function listed(names: readonly string[]): string {
  const all = [...new Set(names)].sort(naturalCompare).map((name) => (/[\s,]/.test(name) ? `"${name}"` : name));
  return all.slice(0, mostListed).join(", ") + (all.length > mostListed ? ` and ${all.length - mostListed} more` : "");
}
