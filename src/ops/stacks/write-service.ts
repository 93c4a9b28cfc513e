import { z } from "zod";
import type { Requests } from "../../swarm/api/calls.ts";
import type { RawObject } from "../../swarm/engine.ts";
import type { LiveService } from "../../swarm/stacks/live.ts";
import { labelOf, loginLabel, nameOf, withValue } from "../../swarm/stacks/spec.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { Secret } from "../../util/secret.ts";

/** A spec as the engine takes it, and the login for its image. */
export interface ServiceWrite {
  readonly spec: RawObject;
  readonly login?: Secret | undefined;
  readonly loginHash?: string | undefined;
}

/** Updates a service as it is `now`, or creates it. @throws BeltError `stack.failed` if the swarm refuses the spec. */
export async function writeService(
  calls: Requests,
  now: LiveService | undefined,
  { spec, login, loginHash }: ServiceWrite,
  signal: AbortSignal,
): Promise<void> {
  // Without a new login the engine keeps the old one.
  const body = withValue(spec, ["Labels", loginLabel], loginHash ?? (now && labelOf(now.spec, loginLabel)));
  const headers = login ? { "x-registry-auth": login.reveal() } : {};
  const path = now ? `/services/${now.id}/update?version=${now.version}` : "/services/create";
  await calls.send({ method: "POST", path, body, headers }, z.unknown(), signal).catch((error: unknown) => {
    if (!isBeltError(error, "engine.refused")) throw error;
    const message = `the swarm refuses ${nameOf(spec)}: ${error.message.replace(/^.*? refused POST \S+: /, "")}`;
    throw new BeltError("stack.failed", message, {
      hint: "Fix the service and deploy again. Other services may already have been updated.",
      cause: error,
    });
  });
}
