import { z } from "zod";
import { answerOf, unless } from "../cloud/api/fault.ts";
import type { Problem } from "../provider.ts";
import type { Client, ServiceCall } from "./api/client.ts";
import { quotaHint } from "./api/errors.ts";

/** One quota: what it counts, its limit (negative for none), what is in use, and how much more is needed. */
type Quota = readonly [what: string, limit: number | undefined, used: number | undefined, needed: number];

const limitsSchema = z.object({ limits: z.object({ absolute: z.record(z.string(), z.number()) }) });
const usage = z.object({ limit: z.coerce.number(), used: z.number(), reserved: z.number().default(0) });

/** Reports the quotas of Nova that are too small for so much more. */
export async function computeShortages(
  client: Client,
  needs: Readonly<Record<"servers" | "cores" | "mebibytes" | "groups", number>>,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const has = (await read(client, { service: "compute", path: "/limits" }, limitsSchema, needs, signal))?.limits
    .absolute;
  return shortages([
    ["servers", has?.["maxTotalInstances"], has?.["totalInstancesUsed"], needs.servers],
    ["cores", has?.["maxTotalCores"], has?.["totalCoresUsed"], needs.cores],
    ["MiB of memory", has?.["maxTotalRAMSize"], has?.["totalRAMUsed"], needs.mebibytes],
    ["server groups", has?.["maxServerGroups"], has?.["totalServerGroupsUsed"], needs.groups],
  ]);
}

/** The same for Cinder. */
export async function volumeShortages(
  client: Client,
  needs: Readonly<Record<"volumes" | "gibibytes", number>>,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const has = (await read(client, { service: "volume", path: "/limits" }, limitsSchema, needs, signal))?.limits
    .absolute;
  return shortages([
    ["volumes", has?.["maxTotalVolumes"], has?.["totalVolumesUsed"], needs.volumes],
    ["GiB of volumes", has?.["maxTotalVolumeGigabytes"], has?.["totalGigabytesUsed"], needs.gibibytes],
  ]);
}

/** The same for Neutron; the keys of `needs` are its own names of quotas. */
export async function networkShortages(
  client: Client,
  needs: Readonly<Record<string, number>>,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const path = `/quotas/${(await client.session(signal)).projectId}/details`;
  const schema = z.object({ quota: z.record(z.string(), usage) });
  const has = (await read(client, { service: "network", path }, schema, needs, signal))?.quota;
  return shortages(
    Object.entries(needs).map(([name, needed]) => {
      const quota = has?.[name];
      const what = name === "floatingip" ? "floating IPs" : `${name.replaceAll("_", " ")}s`;
      return [what, quota?.limit, quota && quota.used + quota.reserved, needed];
    }),
  );
}

/** A cloud may keep its quotas from users. It then refuses the call that exceeds one. */
async function read<T>(
  client: Client,
  call: Pick<ServiceCall, "path" | "service">,
  schema: z.ZodType<T>,
  needs: Readonly<Record<string, number>>,
  signal: AbortSignal,
): Promise<T | undefined> {
  if (Object.values(needs).every((needed) => needed <= 0)) return undefined;
  const isHidden = (error: unknown): boolean => [403, 404].includes(answerOf(error)?.status ?? 0);
  return await client
    .send({ ...call, method: "GET", doing: "read the quotas" }, schema, signal)
    .catch(unless(isHidden));
}

function shortages(quotas: readonly Quota[]): readonly Problem[] {
  return quotas.flatMap(([what, limit = -1, used = 0, needed]) =>
    limit < 0 || needed <= 0 || used + needed <= limit
      ? []
      : {
          message: `the project's quota of ${what} is ${limit}: it uses ${used}, and needs ${needed} more`,
          hint: quotaHint,
        },
  );
}
