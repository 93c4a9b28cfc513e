import type { BeltEvent } from "../../../state/events.ts";

/** Where a machine failed and why, after its name: `at reach: no route`. Messages often begin with that name. */
export function failureText({
  machine,
  phase,
  message,
}: Pick<Extract<BeltEvent, { event: "phase-failed" }>, "machine" | "phase" | "message">): string {
  const name = `${machine}: `;
  return `at ${phase}: ${message.startsWith(name) ? message.slice(name.length) : message}`;
}
