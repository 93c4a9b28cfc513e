import type { ClusterSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";
import type { Secret } from "../../util/secret.ts";
import { type Alert, alertBody } from "./alert-body.ts";

/** A way to tell people. Each has its own queue. */
export type Channel = "webhook" | "command";

type Sending = Pick<ClusterContext, "deps" | "spec">;

/** How long a channel may take for one alert, in milliseconds. */
export const sendingMs = 10_000;

/** The channels that the cluster file has on this host. */
export function channelsOf({ watch }: ClusterSpec): readonly Channel[] {
  return (["webhook", "command"] as const).filter((channel) => watch?.notify?.[channel]);
}

/** A receiver that works, but does not take this one alert. */
export class RefusedBody extends BeltError {}

/** Sends one alert. @throws BeltError `watch.alert`, without the URL, which is a secret. */
export async function send(
  { spec, deps }: Sending,
  channel: Channel,
  alert: Alert,
  signal: AbortSignal,
): Promise<void> {
  const { webhook, command = "" } = spec.watch?.notify ?? {};
  const late = {
    ms: sendingMs,
    what: `the ${channel} did not accept an alert`,
    code: "watch.alert",
    isExact: true,
  } as const;
  // A receiver that tracks conditions may fail on the end of one that never began. That must not hold up the other alerts.
  const Failure = alert.state === "ends" && alert.event ? RefusedBody : BeltError;
  await withDeadline(late, deps.clock, signal, async (inner) => {
    if (channel === "webhook" && webhook) {
      const body = alertBody(alert, webhook.reveal());
      const headers = { "content-type": "application/json" };
      return await call("the webhook", webhook, { method: "POST", headers, body, signal: inner }, Failure);
    }
    const stdin = `${alertBody(alert)}\n`;
    const { code } = await deps.run(["sh", "-c", command], { stdin, env: deps.env, signal: inner });
    if (code !== 0)
      throw new Failure("watch.alert", `the alert command (watch.notify.command) exited with code ${code}`);
  });
}

/** Calls the heartbeat URL, if there is one. @throws BeltError `watch.alert` */
export async function beat({ spec, deps }: Sending, signal: AbortSignal): Promise<void> {
  const url = spec.watch?.notify?.heartbeat;
  const late = { ms: sendingMs, what: "the heartbeat URL did not answer", code: "watch.alert" } as const;
  if (url) await withDeadline(late, deps.clock, signal, (inner) => call("the heartbeat URL", url, { signal: inner }));
}

async function call(title: string, url: Secret, request: RequestInit, Failure = BeltError): Promise<void> {
  const response = await fetch(url.reveal(), request).catch(() => undefined);
  await response?.body?.cancel();
  if (!response) throw new BeltError("watch.alert", `${title} cannot be reached`);
  const Other = [404, 409, 500].includes(response.status) ? Failure : BeltError;
  const Refusal = [400, 413, 422].includes(response.status) ? RefusedBody : Other;
  if (!response.ok) throw new Refusal("watch.alert", `${title} answered HTTP ${response.status}`);
}
