import { faultOf } from "../../cloud/fault.ts";

/** Whether Azure says that something does not exist. */
export function isGone(error: unknown): boolean {
  const fault = faultOf(error);
  return fault?.kind === "answer" && fault.status === 404;
}
