import { faultOf } from "../../cloud/fault.ts";

/** EC2's own code for why a call failed, such as `InvalidInstanceID.NotFound`; undefined if it gave none. */
export function codeOf(error: unknown): string | undefined {
  const fault = faultOf(error);
  return fault?.kind === "answer" ? fault.id : undefined;
}

/** Whether EC2 says that something does not exist: it is gone, or not visible yet. */
export function isNotFound(error: unknown): boolean {
  return /\.(NotFound|NotFoundException)$|^NatGatewayNotFound$|\.Unknown$/.test(codeOf(error) ?? "");
}

/** For `catch`: treats something already gone as removed. */
export function unlessGone(error: unknown): undefined {
  if (isNotFound(error)) return undefined;
  throw error;
}

/** For `catch`: treats an error with one of these codes as success. */
export function unlessCode(pattern: RegExp): (error: unknown) => undefined {
  return (error) => {
    if (pattern.test(codeOf(error) ?? "")) return undefined;
    throw error;
  };
}
