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

it("names a port that cannot be reached beside one that rejects", async () => {
  const context = { deps: { rejectsAtOnce: async (_, port) => port === 80 || undefined }, spec: {} };
  const health = [80, 443].map((port) => ({ port, status: "healthy" }));
  const balancer = { addresses: ["127.0.0.1"], targets: [{ state: "in", health }] };
  expect(await rejectedHeaders(context, balancer, new AbortController().signal)).toMatchObject([
    { severity: "problem", message: expect.stringContaining("port 80 ") },
    { severity: "unknown", message: expect.stringContaining("port 443 of 127.0.0.1") },
  ]);
});
