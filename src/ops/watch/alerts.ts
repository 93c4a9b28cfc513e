import type { ClusterContext } from "../../core/context.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError } from "../../util/errors.ts";

/** A condition that begins or ends. */
export interface Alert {
  readonly key: string;
  readonly state: "begins" | "ends";
  readonly condition: string;
}

const deadlineMs = 10_000;

/** The alerts that lead from the conditions that were told to those that hold. Pure. */
export function alertsBetween(
  told: Readonly<Record<string, string>>,
  now: ReadonlyMap<string, string>,
): readonly Alert[] {
  return [
    ...[...now].flatMap(([key, condition]) => (key in told ? [] : [{ key, state: "begins", condition } as const])),
    ...Object.entries(told).flatMap(([key, condition]) =>
      now.has(key) ? [] : [{ key, state: "ends", condition } as const],
    ),
  ];
}

/** Sends an alert to the webhook and the command of the cluster file. @throws BeltError `watch.alert`, without the URL, which is a secret. */
export async function sendAlert(
  { spec, deps }: Pick<ClusterContext, "deps" | "spec">,
  alert: Alert,
  signal: AbortSignal,
): Promise<void> {
  const { webhook, command } = spec.watch?.notify ?? {};
  const line = `${spec.name}: ${alert.state === "ends" ? "resolved: " : ""}${alert.condition}`;
  // Slack takes these three for markup, such as a mention of everybody.
  const text = line.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
  const body = JSON.stringify({ text, cluster: spec.name, ...alert, at: new Date(deps.clock.now()).toISOString() });
  const late = { ms: deadlineMs, what: "an alert was not taken", code: "watch.alert" } as const;
  await withDeadline(late, deps.clock, signal, async (inner) => {
    if (webhook) {
      const request = { method: "POST", headers: { "content-type": "application/json" }, body, signal: inner };
      const response = await fetch(webhook.reveal(), request).catch(() => undefined);
      await response?.body?.cancel();
      if (!response?.ok)
        throw new BeltError(
          "watch.alert",
          `the webhook ${response ? `answered ${response.status}` : "cannot be reached"}`,
        );
    }
    if (command === undefined) return;
    const { code } = await deps.run(["sh", "-c", command], { stdin: `${body}\n`, env: deps.env, signal: inner });
    if (code !== 0) throw new BeltError("watch.alert", `the command for alerts ended with ${code}`);
  });
}
