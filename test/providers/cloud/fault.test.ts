import { expect, it } from "vitest";
import { networkFault } from "../../../src/providers/cloud/api/fault.ts";

it.each([
  ["ECONNRESET", "lost", "the connection broke"],
  ["EPIPE", "lost", "the connection broke"],
  ["UND_ERR_SOCKET", "lost", "the connection broke"],
  ["UND_ERR_HEADERS_TIMEOUT", "lost", "the connection broke (UND_ERR_HEADERS_TIMEOUT)"],
  ["ECONNREFUSED", "unreached", "https://api.example (ECONNREFUSED)"],
])("a call that fails with %s is %s, and says why unless the moment alone decides that", (code, kind, reason) => {
  const error = new Error("fetch failed", { cause: Object.assign(new Error("ended"), { code }) });
  expect(networkFault(error, "https://api.example")).toEqual({ kind, reason });
});
