import { digest } from "../../util/digest.ts";
import type { Run, Span } from "./run.ts";

/** `Status.code` of an OTLP span. */
const failed = 2;

/**
 * A run as one trace for OpenTelemetry: the body of `POST /v1/traces` in OTLP's JSON
 * (https://opentelemetry.io/docs/specs/otlp/). The same run always has the same ids, so that it may be sent twice.
 */
export function otlpText(run: Run): string {
  const { command, cluster, provider, from, to, spans, end } = run;
  const id = (part: string | number): string => digest([command, cluster, from, part]);
  const traceId = id("trace") + id("more of it");
  const root = id("run");
  const spanOf = ({ thread, name, category, start, end: finish, args }: Span, index: number) => ({
    traceId,
    spanId: id(index),
    parentSpanId: root,
    name,
    kind: 1,
    ...times(start, finish),
    attributes: attributes({
      ...(category === "phase" ? { "host.name": thread } : {}),
      "belt.effect": args.effect,
      "belt.detail": args.detail,
      "error.type": args.failed,
    }),
    status: args.failed === undefined ? {} : { code: failed, message: args.message },
  });
  const whole = {
    traceId,
    spanId: root,
    name: `belt ${command}`,
    kind: 1,
    ...times(from, to),
    attributes: attributes({
      "belt.cluster": cluster,
      "belt.provider": provider,
      "belt.exit_code": end?.exitCode,
      "error.type": end?.error?.code,
    }),
    status: !end?.exitCode ? {} : { code: failed, message: end?.error?.message },
  };
  const scope = { scope: { name: "beltkit" }, spans: [whole, ...spans.map(spanOf)] };
  const resource = { attributes: attributes({ "service.name": "beltkit" }) };
  return `${JSON.stringify({ resourceSpans: [{ resource, scopeSpans: [scope] }] })}\n`;
}

/** Nanoseconds since the epoch are too large for a JSON number. */
function times(startMs: number, endMs: number) {
  const nanoseconds = (ms: number): string => `${BigInt(Math.round(ms * 1000)) * 1000n}`;
  return { startTimeUnixNano: nanoseconds(startMs), endTimeUnixNano: nanoseconds(endMs) };
}

function attributes(values: Readonly<Record<string, string | number | undefined>>) {
  return Object.entries(values).flatMap(([key, value]) => {
    if (value === undefined) return [];
    return [{ key, value: typeof value === "number" ? { intValue: `${value}` } : { stringValue: value } }];
  });
}
