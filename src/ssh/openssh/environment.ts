import { surroundings } from "../../util/process/surroundings.ts";
import type { OwnEnvironment } from "./own-host.ts";

/**
 * The environment for `ssh`, which must not open a window with a question either; problems that need a person are reported
 * instead.
 */
export function environmentOf(env: OwnEnvironment): Readonly<Record<string, string | undefined>> {
  return { ...(env ?? surroundings().env), SSH_ASKPASS_REQUIRE: "never" };
}
