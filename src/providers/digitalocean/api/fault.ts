import { faultOf } from "../../cloud/fault.ts";

/** Whether the API says that something does not exist. */
export function isGone(error: unknown): boolean {
  const fault = faultOf(error);
  return fault?.kind === "answer" && fault.status === 404;
}

/** Whether a droplet is still busy with an earlier action. */
export function isBusy(error: unknown): boolean {
  const fault = faultOf(error);
  return fault?.kind === "answer" && fault.status === 422 && /pending event/i.test(fault.message);
}
