import type { SwarmNode } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { BeltError } from "../../../util/errors.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { visibleLine } from "../../../util/text/visible.ts";

/** Something that writing the services would not make true, or that would put data at risk. */
export interface Finding {
  /** What was found, without a full stop. */
  readonly found: string;
  /** The way out, in whole sentences. */
  readonly fix: string;
  /** The error that stops a deploy; `undefined` for a warning. */
  readonly refusal?: "usage.invalid" | "guard.data" | "stack.failed" | undefined;
  /** Whether it is about a network or a volume that exists with other settings. */
  readonly isExisting?: boolean;
}

/** The ways out of findings, with the flags that lift their refusals. */
function waysOut(findings: readonly Finding[]): string {
  const keeps = findings.some(({ refusal, isExisting }) => refusal && isExisting);
  const risks = findings.some(({ refusal }) => refusal === "guard.data");
  return [
    ...(keeps ? ["To deploy without the new settings, add --keep-existing."] : []),
    ...new Set(findings.map(({ fix }) => fix)),
    ...(risks ? ["To accept the risk and continue, add --allow-data-loss."] : []),
  ].join(" ");
}

/** A finding in one line. */
export function findingText(finding: Finding): string {
  return visibleLine(`${finding.found}. ${waysOut([finding])}`);
}

/** @throws BeltError with the code of the first finding that stops a deploy, and with all of them. */
export function refuseFindings(findings: readonly Finding[]): void {
  const refused = findings.filter(({ refusal }) => refusal);
  const code = refused[0]?.refusal;
  if (!code) return;
  throw new BeltError(code, refused.map(({ found }) => visibleLine(found)).join("\n"), {
    hint: visibleLine(`Nothing was changed. ${waysOut(refused)}`),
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
