import type { EC2 } from "@aws-sdk/client-ec2";
import { z } from "zod";
import { type Fault, networkFault } from "../../cloud/api/fault.ts";

const named = z.object({ name: z.string(), message: z.string() });
const answered = named.extend({
  $fault: z.enum(["client", "server"]),
  $metadata: z.object({ httpStatusCode: z.int(), requestId: z.string().optional() }),
});
const received = z.object({ $response: z.object({ statusCode: z.int() }) });

/** The SDK's own errors before anything is sent: no credentials, or no region. */
const unsignedErrors = /^(CredentialsProviderError|TokenProviderError|CredentialsError)$|^Region is missing/;

/** A reply that does not come from EC2; the message says what it is. */
export class ForeignReply extends Error {}

/**
 * The fault behind an SDK error; undefined if the call was never sent because credentials or the region are missing. The error
 * itself is not kept, because it may contain what was sent.
 */
export function faultFrom(error: unknown, endpoint: string): Fault | undefined {
  if (error instanceof ForeignReply) return { kind: "unreadable", reason: error.message };
  const { data: own } = named.safeParse(plain(error));
  if (own && (unsignedErrors.test(own.name) || unsignedErrors.test(own.message))) return undefined;
  const { data: answer } = answered.safeParse(plain(error));
  if (answer) {
    const { httpStatusCode: status, requestId } = answer.$metadata;
    return { kind: "answer", status, id: answer.name, message: answer.message, requestId, waitMs: undefined };
  }
  const { data: reply } = received.safeParse(plain(error));
  if (reply) return unreadable(reply.$response.statusCode);
  return networkFault(error, endpoint);
}

function unreadable(status: number): Fault {
  const id = "Unreadable";
  if (status >= 500)
    return { kind: "answer", status, id, message: "no reason", requestId: undefined, waitMs: undefined };
  return { kind: "unreadable", reason: `it is not XML from EC2 (status ${status})` };
}

/** The fields of an error, including inherited and hidden ones. */
function plain(error: unknown): unknown {
  if (typeof error !== "object" || error === null) return error;
  const fields = ["name", "message", "$fault", "$metadata", "$response"] as const;
  return Object.fromEntries(fields.map((field) => [field, Reflect.get(error, field)]));
}

/** The SDK's client, whose methods are EC2's actions. */
export type Ec2 = EC2;
