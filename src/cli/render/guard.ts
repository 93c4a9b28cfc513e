import type { GuardReport } from "../../core/plan/planned.ts";

/** The guard's reasons, one line for each manager; the library reports refusals itself. */
export function guardLines({ verdict, reasons, offer }: GuardReport): readonly string[] {
  if (verdict === "refused") return [];
  return [...reasons, ...(verdict === "ask" && offer !== undefined ? [`Safer: ${offer}`] : [])];
}
