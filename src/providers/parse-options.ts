import type { z } from "zod";
import { BeltError } from "../util/errors.ts";

/**
 * A provider's options with all defaults. Those of the cluster file were checked with it; others come from the cluster's records.
 *
 * @throws BeltError `state.damaged` with the key, for a value that the schema refuses.
 */
export function parseOptions<Schema extends z.ZodType>(
  provider: string,
  schema: Schema,
  options: unknown,
): z.output<Schema> {
  const parsed = schema.safeParse(options ?? {});
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const key = [provider, ...(issue?.path ?? [])].map(String).join(".");
  throw new BeltError("state.damaged", `the cluster's journal has an invalid value for ${key}: ${issue?.message}`, {
    hint: `Set ${key} in the cluster file to the value that the existing machines were created with.`,
    cause: parsed.error,
  });
}
