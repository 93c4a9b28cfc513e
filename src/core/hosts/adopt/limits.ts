import { BeltError } from "../../../util/errors.ts";

/** The size of a document with hosts; YAML's parser is much slower than the others. */
export const mostBytes = 8 * 2 ** 20;
export const mostYamlBytes = 2 ** 20;
/** The highest `limits.maxMachines`. */
export const mostHosts = 10_000;
export const mostDepth = 64;
/** The values of a document, with each alias counted as what it stands for. */
const mostValues = 500_000;

/** The error for a document beyond a limit; `what` follows its name. */
export function beyondLimit(name: string, what: string): BeltError {
  return new BeltError("usage.invalid", `${name} ${what}`, {
    reason: "bad-file",
    hint: "Give belt init only the hosts of one cluster.",
  });
}

/** The error for a document of more than this many bytes. */
export function tooLarge(name: string, bytes = mostBytes): BeltError {
  return beyondLimit(name, `is larger than ${bytes / 2 ** 20} MiB`);
}

/** @throws BeltError `usage.invalid` if no cluster can have this many hosts. */
export function checkCount(name: string, count: number): void {
  if (count > mostHosts) throw beyondLimit(name, `has more than ${mostHosts.toLocaleString("en-US")} hosts`);
}

/** @throws BeltError `usage.invalid` for a document that is too deep or has too many values. */
export function checkShape(name: string, document: unknown): void {
  let values = 0;
  const visit = (value: unknown, depth: number): void => {
    if (++values > mostValues) throw beyondLimit(name, `has more than ${mostValues.toLocaleString("en-US")} values`);
    if (depth > mostDepth) throw beyondLimit(name, `is nested more than ${mostDepth} levels deep`);
    if (typeof value === "object" && value !== null) for (const one of Object.values(value)) visit(one, depth + 1);
  };
  visit(document, 0);
}
