import type { ClusterSpec, MachineSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Observed } from "../observe/observed.ts";
import { judgeChange } from "../plan/guards.ts";
import { missing } from "../plan/plan.ts";
import type { Change, ChangeAction, Disturbance, Disturbances, GuardReport, Plan } from "../plan/planned.ts";
import { surgesFor } from "../plan/surge.ts";

/**
 * The disruptive actions that the user was shown, by id, and confirmed. Nothing beyond them is done. It is fine if fewer are
 * needed by then.
 */
export interface Agreement {
  readonly actions: readonly Disturbance[];
  /** Whether the user accepted that no manager may fail afterwards. */
  readonly noSpare: boolean;
}

/** What the user agrees to by accepting a plan as it was shown. */
export function agreementTo({ disturbs: { actions, guard } }: Pick<Plan, "disturbs">): Agreement {
  return { actions, noSpare: guard.verdict !== "allowed" };
}

/** The actions that need confirmation. */
const disturbing: ReadonlySet<ChangeAction> = new Set(["restart-engine", "replace", "demote", "destroy"]);

/** The actions of a plan that need confirmation, and the guard's verdict on all of them together. Pure. */
export function disruptionsIn(spec: ClusterSpec, changes: readonly Change[], observed: Observed): Disturbances {
  const views = new Map(observed.machines.map((view) => [view.name, view]));
  const actions = changes.flatMap(({ action, machine: name, group }) => {
    const view = views.get(name);
    // A node whose machine is gone has no group: removing it disrupts nothing.
    const id = action === "demote" ? (group === "" ? undefined : view?.node?.id) : view?.machine?.id;
    return disturbing.has(action) && id !== undefined ? [{ action, name, id }] : [];
  });
  return {
    actions,
    guard: judgeAll(actions, observed, { joining: missing(spec, observed), spares: surgesFor(spec, changes) }),
  };
}

/** Machines whose managers join before any manager is removed: those of the file, and those that are only there meanwhile. */
interface Coming {
  readonly joining: readonly MachineSpec[];
  readonly spares: readonly MachineSpec[];
}

function judgeAll(actions: readonly Disturbance[], observed: Observed, { joining, spares }: Coming): GuardReport {
  const viewsOf = (...kinds: readonly ChangeAction[]) => {
    const names = new Set(actions.filter(({ action }) => kinds.includes(action)).map(({ name }) => name));
    return observed.machines.filter(({ name }) => names.has(name));
  };
  const world = { ...observed, joining };
  const leaving = judgeChange(viewsOf("destroy").length > 0 ? "remove" : "demote", viewsOf("destroy", "demote"), world);
  // A replaced machine is back before the next one is removed.
  const renewed = viewsOf("replace").map((view) => {
    const spare = spares.filter(({ group }) => group === view.group);
    return judgeChange("remove", [view], { ...world, joining: [...joining, ...spare] });
  });
  const severity = ({ verdict }: GuardReport): number => ["allowed", "ask", "refused"].indexOf(verdict);
  const [worst = leaving] = [leaving, ...renewed].toSorted((left, right) => severity(right) - severity(left));
  return { ...worst, reasons: [leaving, ...renewed].flatMap(({ reasons }) => reasons) };
}

/**
 * Refuses actions that were not confirmed.
 *
 * @throws BeltError `guard.changed`, naming the new actions.
 */
export function requireAgreed({ actions, noSpare }: Agreement, now: Disturbances): void {
  const keyOf = ({ action, id }: Disturbance): string => `${action} ${id}`;
  const agreed = new Set(actions.map(keyOf));
  const beyond = now.actions.filter((one) => !agreed.has(keyOf(one)));
  const kinds = Map.groupBy(beyond, ({ action }) => action);
  const news = [...kinds].map(
    ([action, some]) => `${words[action] ?? action} ${compressNames(some.map(({ name }) => name))}`,
  );
  if (now.guard.verdict === "ask" && !noSpare) news.push(`leave no spare manager (${now.guard.reasons.at(-1)})`);
  if (news.length === 0) return;
  throw new BeltError(
    "guard.changed",
    `the plan has changed: it would now also ${news.join(", and ")}; nothing was done`,
    {
      hint: "Run the same command again to see the current plan.",
    },
  );
}

const words: Readonly<Partial<Record<ChangeAction, string>>> = {
  "restart-engine": "restart the engine of",
  replace: "replace",
  demote: "demote",
  destroy: "remove",
};
