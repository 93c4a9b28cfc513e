import { expect, it } from "vitest";
import { rejectedHeaders } from "../../src/core/health/proxy-header.ts";

it.for([
  ["healthy", ["problem"]],
  ["unknown", ["warning"]],
  ["unhealthy", []],
])("rejected clients of a target that is %s yield %j", async ([status, severities]) => {
  const context = { deps: { rejectsAtOnce: async () => true }, spec: {} };
  const balancer = { addresses: ["127.0.0.1"], targets: [{ state: "in", health: [{ port: 80, status }] }] };
  const findings = await rejectedHeaders(context, balancer, new AbortController().signal);
  expect(findings.map(({ severity }) => severity)).toEqual(severities);
});
