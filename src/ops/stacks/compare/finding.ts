import type { SwarmNode } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import type { ErrorCode } from "../../../util/errors.ts";
import { areaOf, type Finding, findingLine, refusal } from "../../../util/finding.ts";
import type { FindingCode } from "../../../util/finding-codes.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import type { Scope } from "../sample.ts";
import type { StackOptions } from "../types.ts";

/** Findings about a network or a volume that exists with other settings. */
export const ofExisting: readonly FindingCode[] = ["stack.network-differs", "stack.volume-differs"];

/** Findings about a service that gets no node or no image. Their messages begin with its name. */
const ofFit: readonly FindingCode[] = [
  "placement.no-node",
  "placement.no-image",
  "placement.no-room",
  "placement.platform",
];

/** The error with which a finding stops a deploy; `undefined` for a warning. */
export function errorOf(found: Finding): ErrorCode | undefined {
  if (found.severity !== "problem") return undefined;
  return ({ data: "guard.data", placement: "stack.failed" } as const)[areaOf(found)] ?? "usage.invalid";
}

/** The flags that lift the refusals among these findings, to name before and after their fixes. */
function flagsFor(findings: readonly Finding[]): { before: string[]; after: string[] } {
  const keeps = findings.some((one) => errorOf(one) && ofExisting.includes(one.code));
  const risks = findings.some((one) => errorOf(one) === "guard.data");
  return {
    before: keeps ? ["To deploy without the new settings, add --keep-existing."] : [],
    after: risks ? ["To accept the risk and continue, add --allow-data-loss."] : [],
  };
}

/** A finding in one line, with the flag that lifts its refusal. */
export function findingText(found: Finding): string {
  const { before, after } = flagsFor([found]);
  return visibleLine(findingLine({ ...found, fix: [...before, found.fix, ...after].join(" ") }));
}

/** @throws BeltError with the code of the first finding that stops a deploy. Missing nodes and images are reported last. */
export function refuseFindings(scope: Scope, findings: readonly Finding[], { onFailure }: StackOptions): void {
  const problems = findings.filter(errorOf);
  const others = problems.filter(({ code }) => !ofFit.includes(code));
  const { before, after } = flagsFor(others);
  const wording = { reason: "conflict", separator: "\n", before: ["Nothing was changed.", ...before], after } as const;
  const [code] = others.map(errorOf);
  if (code) throw refusal(code, [...new Set([...others, ...problems])], wording);
  if (problems.length === 0) return;
  for (const { subject: service, message } of problems)
    onFailure?.({ service, task: service, node: undefined, cause: message.replace(service, "it"), lastLines: [] });
  const names = problems.map(({ subject }) => subject).join(", ");
  const [what, verb] = typeof scope === "string" ? [`the stack ${scope}`, "deploy"] : [names, "go ahead"];
  const later = `To ${verb} now and provide what is missing later, add --grace 30s.`;
  throw refusal("stack.failed", problems, {
    ...wording,
    title: `${what} cannot work on these nodes\n`,
    after: [later],
  });
}

/** Nodes in a message: `node[1:3]`. */
export function nodeNames(nodes: readonly SwarmNode[]): string {
  return compressNames(nodes.map(machineNameOf));
}

/** The settings that differ, each as `internal is false, not true`. Pure. */
export function unequalSettings(
  exists: Readonly<Record<string, string | undefined>>,
  wanted: Readonly<Record<string, string | undefined>>,
  show: (key: string, value: string) => string = (_, value) => value,
): readonly string[] {
  const text = (key: string, value: string | undefined) => (value === undefined ? "unset" : show(key, value) || '""');
  return Object.keys(wanted)
    .filter((key) => exists[key] !== wanted[key])
    .map((key) => `${key} is ${text(key, exists[key])}, not ${text(key, wanted[key])}`);
}

/** A name for the successor of a network or a volume: `shop_data_2`, then `shop_data_3`. */
export function nextName(name: string, isTaken: (name: string) => boolean): string {
  const [, stem = name, number = "1"] = /^(.*)_(\d{1,3})$/.exec(name) ?? [];
  const next = `${stem}_${Number(number) + 1}`;
  return isTaken(next) ? nextName(next, isTaken) : next;
}
