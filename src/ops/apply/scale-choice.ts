import type { MachineView } from "../../core/observe/observed.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { BeltError } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";

/** A machine to remove, and why it was chosen, in a few words. */
export interface Choice {
  readonly name: string;
  readonly why: string;
}

/** A machine that could be removed. */
export interface Candidate {
  readonly view: MachineView;
  /** How many tasks run on it now; absent where no manager answers. */
  readonly tasks: number | undefined;
  /** Whether it is in the cluster file. */
  readonly isNamed: boolean;
  /** Whether it should be in the swarm's list of nodes: the list is available, and the machine's group joins the swarm. */
  readonly isExpected: boolean;
}

/**
 * Chooses the machines to remove when a group shrinks. The order is deterministic: machines that are not ready, then machines
 * that are not in the file, then those with the fewest tasks, then those with the highest number. The leader is last among
 * managers.
 */
export function chooseLeaving(candidates: readonly Candidate[], count: number): readonly Choice[] {
  const ordered = candidates
    .map((candidate) => ({ candidate, fault: faultOf(candidate) }))
    .sort(
      (left, right) =>
        (left.fault?.rank ?? ready) - (right.fault?.rank ?? ready) ||
        Number(left.candidate.isNamed) - Number(right.candidate.isNamed) ||
        leadership(left.candidate.view) - leadership(right.candidate.view) ||
        (left.candidate.tasks ?? 0) - (right.candidate.tasks ?? 0) ||
        naturalCompare(right.candidate.view.name, left.candidate.view.name),
    );
  const staying = ordered.slice(count).map(({ candidate }) => candidate);
  return ordered
    .slice(0, count)
    .map(({ candidate, fault }) => ({ name: candidate.view.name, why: fault?.why ?? reason(candidate, staying) }));
}

/**
 * The names for new machines of a group: they continue after the highest number, with the same padding. Gaps are not filled.
 *
 * @throws BeltError `usage.invalid` if the names do not end in a number.
 */
export function nextNames(
  group: string,
  names: readonly string[],
  count: number,
  taken: ReadonlySet<string>,
): readonly string[] {
  const last = [...names].sort(naturalCompare).at(-1);
  const match = /^(.*?)(\d+)$/.exec(last ?? "");
  if (!match) throw unnumbered(group, last);
  const [, stem = "", digits = ""] = match;
  const found: string[] = [];
  for (let number = BigInt(digits) + 1n; found.length < count; number += 1n) {
    const name = `${stem}${String(number).padStart(digits.startsWith("0") ? digits.length : 0, "0")}`;
    if (!taken.has(name)) found.push(name);
  }
  return found;
}

/** What is wrong with a machine, and how early it is removed because of that. */
interface Fault {
  readonly rank: number;
  readonly why: string;
}

/** The rank of a healthy machine. */
const ready = 3;

function faultOf({ view: { machine, node }, isExpected }: Candidate): Fault | undefined {
  if (!machine) return { rank: 0, why: "does not exist" };
  if (machine.state.kind === "failed") return { rank: 1, why: `creation failed: ${machine.state.reason}` };
  if (machine.state.kind !== "running") return { rank: 2, why: machine.state.kind };
  if (!node) return isExpected ? { rank: 2, why: "not in the swarm" } : undefined;
  // A new leader reports all nodes as unknown for a while: that is not a fault.
  if (node.status !== "ready" && node.status !== "unknown") return { rank: 2, why: `not ready: ${node.status}` };
  if (isMember(node) && !isAlive(node)) return { rank: 2, why: "the other managers cannot reach it" };
  return undefined;
}

function leadership({ node }: MachineView): number {
  return node?.manager?.leader ? 1 : 0;
}

/** What sets a healthy machine apart from those that stay. They are in the order in which they would be removed. */
function reason({ view, tasks, isNamed }: Candidate, staying: readonly Candidate[]): string {
  if (!isNamed) return "not in the file";
  const [next] = staying;
  if (!next) return view.node?.manager?.leader ? "the leader, always last" : "none of the group stays";
  if (leadership(next.view) > leadership(view)) return "not the leader";
  const isHighest = staying.every((one) => naturalCompare(one.view.name, view.name) < 0);
  const byNumber = isHighest ? "highest number" : `higher number than ${next.view.name}`;
  if (tasks === undefined) return byNumber;
  const running = `${tasks} ${tasks === 1 ? "task" : "tasks"}`;
  return `${running}, ${tasks < (next.tasks ?? 0) ? "fewer than those that stay" : byNumber}`;
}

function unnumbered(group: string, last: string | undefined): BeltError {
  const why = last === undefined ? "it is empty" : `${last} does not end in a number`;
  return new BeltError("usage.invalid", `cannot derive names for new machines of the group ${group}: ${why}`, {
    hint: `Name them: belt scale '${group}=node[1:3]'`,
  });
}
