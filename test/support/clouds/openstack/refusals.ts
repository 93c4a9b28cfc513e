import { STATUS_CODES } from "node:http";
import type { z } from "zod";
import type { Reply } from "../call.ts";

/** A refusal: thrown anywhere, answered as it is. Each service has a shape of its own. */
export class Refusal extends Error {
  readonly reply: Reply;

  constructor(reply: Reply) {
    super(`refused with ${reply.status}`);
    this.reply = reply;
  }
}

const faultNames: Readonly<Record<number, string>> = {
  400: "badRequest",
  403: "forbidden",
  404: "itemNotFound",
  409: "conflictingRequest",
  413: "overLimit",
};

/** As Nova and Cinder refuse. */
export function fault(code: number, message: string): Refusal {
  return new Refusal({ status: code, body: { [faultNames[code] ?? "computeFault"]: { code, message } } });
}

/** As Neutron refuses. */
export function neutronError(status: number, type: string, message: string): Refusal {
  return new Refusal({ status, body: { NeutronError: { type, message, detail: "" } } });
}

/** As Keystone refuses, and the others when a token is bad. */
export function identityError(code: number, message = "The request needs authentication."): Refusal {
  return new Refusal({ status: code, body: { error: { code, title: STATUS_CODES[code], message } } });
}

/** As Glance refuses: with a web page. */
export function errorPage(status: number, message: string): Refusal {
  const title = `${status} ${STATUS_CODES[status]}`;
  const body = `<html>\n <head>\n  <title>${title}</title>\n </head>\n <body>\n  <h1>${title}</h1>\n  ${message}\n </body>\n</html>`;
  return new Refusal({ status, headers: { "content-type": "text/html; charset=UTF-8" }, body });
}

/** What was sent to Nova or Cinder, if it fits the schema. The refusal repeats the part at fault, with any secret in it. */
export function parsed<T>(schema: z.ZodType<T>, body: unknown): T {
  const result = schema.safeParse(body);
  if (result.success) return result.data;
  const { path = [], message } = result.error.issues[0] ?? {};
  const partAt = (keys: readonly PropertyKey[]) => keys.reduce<unknown>((part, key) => Object(part)[key], body);
  // A missing field is the fault of the object that lacks it.
  const keys = partAt(path) === undefined ? path.slice(0, -1) : path;
  const value = JSON.stringify(partAt(keys) ?? null).replaceAll('"', "'");
  throw fault(400, `Invalid input for field/attribute ${String(keys.at(-1))}. Value: ${value}. ${message}`);
}

/** What was sent to Neutron, if it fits the schema. */
export function parsedByNeutron<T>(schema: z.ZodType<T>, body: unknown): T {
  const result = schema.safeParse(body);
  if (result.success) return result.data;
  const { path = [], message } = result.error.issues[0] ?? {};
  throw neutronError(400, "HTTPBadRequest", `Invalid input for ${path.join(".")}. Reason: ${message}`);
}
