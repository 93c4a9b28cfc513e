import { z } from "zod";

/**
 * Values that the Engine API's replies share. Go's encoder writes an empty list or map as `null`, and may omit empty values.
 * Written for API 1.41 to 1.57.
 */

export const nanosecondsPerMillisecond = 1_000_000;

/** The query of a list with these filters. */
export function filtered(filters: Readonly<Record<string, readonly string[]>>): string {
  return `?filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

/** A string that may be missing. */
export const text = z
  .string()
  .nullish()
  .transform((value) => value ?? "");

/** Labels that may be missing. */
export const labels = z
  .record(z.string(), z.string())
  .nullish()
  .transform((value) => value ?? {});

/** `Resources` of a node, or `Reservations` of a task. */
export const resources = z
  .object({ NanoCPUs: z.number().nullish(), MemoryBytes: z.number().nullish() })
  .transform(({ NanoCPUs, MemoryBytes }) => ({ nanoCpus: NanoCPUs ?? 0, memoryBytes: MemoryBytes ?? 0 }));

/** Who signs the certificates of a swarm, or has signed that of a node. */
export const tlsInfo = z
  .object({ CertIssuerPublicKey: z.string().nullish(), TrustRoot: z.string().nullish() })
  .nullish();

/** Whether the options of an overlay network turn its encryption on. */
export function isEncrypted(options: unknown): boolean {
  return /^(|1|t|true)$/i.test(String(Object(options).encrypted ?? "no"));
}

/** The platform of a node, or one that a service allows. */
export const platform = z
  .object({ OS: text, Architecture: text })
  .transform(({ OS, Architecture }) => ({ os: OS, architecture: Architecture }));
