import type { ClusterContext } from "../../core/context.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import type { Change } from "../../core/plan/planned.ts";
import { namesWith, type Proposal, type Selection } from "../../core/plan/proposal.ts";
import { fingerprintOf } from "../../ssh/public-key.ts";
import { advice, type Finding } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { fileEdits, withoutEnded } from "./file-keys.ts";
import { isActive, knownOperators } from "./operators.ts";
import { describeKey, editFor } from "./settle.ts";
import { accessFindings, surveyAccess } from "./survey.ts";

/** Whether a run applies the edits of `ssh.authorizedKeys`. */
export function editsKeys({ only }: Selection): boolean {
  return only?.some(({ inspected }) => inspected) ?? true;
}

/** Each key that `up` adds or removes. Machines that are off or yet to be made cannot be asked, so a finding names their keys. */
export async function planAccess(
  context: ClusterContext,
  { observed, machines, changes: others, only }: Proposal & Selection,
  signal: AbortSignal,
): Promise<{ readonly changes: readonly Change[]; readonly findings: readonly Finding[] }> {
  const { edits = [], findings = [] } = editsKeys({ only }) ? await fileEdits(context) : {};
  const hasOperators = edits.length + (await knownOperators(context)).operators.length > 0;
  const seen = { machines: machinesIn(observed), hasSwarm: observed.nodes !== undefined, edits };
  const survey = hasOperators ? await surveyAccess(context, seen, signal) : undefined;
  const { hosts = [], enforced = [], operators = [] } = survey ?? {};
  const selected = new Set(machines.map(({ name }) => name));
  const roles = new Map(observed.machines.map(({ name, role }) => [name, role]));
  const changes = hosts
    .filter(({ machine }) => selected.has(machine.name))
    .flatMap(({ machine: { name, group }, ...host }) =>
      editFor(host, enforced).changes.map(
        ({ verb, operator, key }): Change => ({
          action: "tune",
          machine: name,
          group,
          role: roles.get(name),
          reason: `${verb} ${describeKey(operator, key)}`,
          values: [verb, operator.name, fingerprintOf(key)],
          risk: "none",
          inspected: true,
        }),
      ),
    );
  const [made, started] = [namesWith(others, "create", "replace"), namesWith(others, "start")];
  const ofFile = made.size > 0 ? await withoutEnded(context, await context.operatorsKeys()) : [];
  const active = enforced.filter((one) => isActive(one, context.deps.clock.now()));
  const tell = (names: ReadonlySet<string>, verb: string, keys: readonly string[]): readonly Finding[] =>
    names.size > 0 && keys.length > 0
      ? [advice("access.keys", "access", `${compressNames([...names])} will ${verb} ${keys.join(", ")}`)]
      : [];
  return {
    changes,
    findings: [
      ...findings,
      ...(survey ? accessFindings(survey) : []).filter(({ byUp }) => !byUp),
      ...tell(made, "accept these keys of ssh.authorizedKeys:", ofFile.map(fingerprintOf)),
      ...tell(
        made.union(started),
        "accept",
        active.map((one) => describeKey(one)),
      ),
      ...tell(
        started,
        "refuse",
        operators.flatMap((one) => (one.ended ? describeKey(one) : [])),
      ),
    ],
  };
}
