import { z } from "zod";
import type { Clock } from "../../../util/async/clock.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import type { Ec2 } from "./sdk-errors.ts";

/** How long to wait for an answer: a quota is worth knowing, but not worth a delay. */
const answerMs = 5000;

const replySchema = z.object({ Quota: z.object({ Value: z.number() }) });

/**
 * The account's quota with this code in a region; `undefined` if it cannot be read: not every account may, and an emulator of EC2
 * has none. The SDK has a client of its own for this one call, so only its signature is used. Source: Service Quotas' API
 * reference, GetServiceQuota.
 *
 * @param endpoint where to send the call instead of the region's own endpoint.
 */
export async function readQuota(
  { ec2, clock }: { readonly ec2: Ec2; readonly clock: Clock },
  {
    code,
    service,
    endpoint,
  }: { readonly code: string; readonly service: string; readonly endpoint: string | undefined },
  signal: AbortSignal,
): Promise<number | undefined> {
  const region = await ec2.config.region();
  if (endpoint === undefined && ec2.config.isCustomEndpoint) return undefined;
  const url = new URL(endpoint ?? `https://servicequotas.${region}.amazonaws.com`);
  const body = JSON.stringify({ ServiceCode: service, QuotaCode: code });
  const request = {
    method: "POST",
    protocol: url.protocol,
    hostname: url.hostname,
    path: "/",
    body,
    ...(url.port === "" ? {} : { port: Number(url.port) }),
    headers: {
      host: url.host,
      "content-type": "application/x-amz-json-1.1",
      "x-amz-target": "ServiceQuotasV20190624.GetServiceQuota",
    },
  };
  try {
    const { signer } = ec2.config;
    const { headers } = await (typeof signer === "function" ? await signer() : signer).sign(request, {
      signingRegion: region,
      signingService: "servicequotas",
    });
    return await withDeadline({ ms: answerMs, what: "no answer" }, clock, signal, async (inner) => {
      const response = await fetch(url, { method: "POST", headers, body, redirect: "error", signal: inner });
      return replySchema.safeParse(await response.json()).data?.Quota.Value;
    });
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}
