import type { Finding } from "../../core/plan/planned.ts";
import { BeltError } from "../../util/errors.ts";

/** The refusal to create a cluster while its providers have another one of the same name; `undefined` if they have none. */
export function secondOfName(findings: readonly Finding[]): BeltError | undefined {
  const others = findings.filter(({ kind }) => kind === "namesake");
  if (others.length === 0) return undefined;
  const what = others.map((other) => `${other.name} ${other.what}`).join("; ");
  const fixes = others.map(({ fix }) => fix).join("; ");
  return new BeltError("guard.namesake", what, {
    hint: `Run belt in that folder; ${fixes}. For a second cluster, choose another name, such as --set name=NAME, or add --allow-same-name.`,
  });
}
