import { z } from "zod";
import type { PlannedMachine } from "../provider.ts";

/** The option for public addresses that outlive their machines, for clouds that have them. */
export const addressesOption = z
  .strictObject({
    managers: z
      .literal("reserved", { error: "must be reserved" })
      .optional()
      .describe("Each manager gets a reserved public address, which passes to a replacement machine of the same name."),
  })
  .optional()
  .describe(
    "Public addresses that are kept when a machine is replaced. A machine gets its address when it is created; belt down releases the addresses.",
  );

/** The options of a machine that decide on its address. */
interface AddressOptions {
  readonly addresses?: z.infer<typeof addressesOption>;
  readonly publicAddress: boolean;
}

/** Whether a machine gets a reserved address. */
export function reservesAddress({ role }: Pick<PlannedMachine, "role">, options: AddressOptions): boolean {
  return role === "manager" && options.publicAddress && options.addresses?.managers === "reserved";
}

/** A reserved address, whatever else its cloud knows of it. */
interface Reserved {
  /** The name of the machine that it is for; `undefined` if nothing says so yet. */
  readonly machine: string | undefined;
  readonly isInUse: boolean;
}

/**
 * The addresses to release: no machine has them, and none of the desired ones will get them. A machine that has another one, because
 * it moved or a reply was lost, does not need its former one.
 */
export function unneededAddresses<T extends Reserved>(
  all: readonly T[],
  desired: readonly PlannedMachine[],
  optionsOf: (options: unknown) => AddressOptions,
): readonly T[] {
  const kept = new Set<string | undefined>(
    desired.flatMap((one) => (reservesAddress(one, optionsOf(one.options)) ? [one.name] : [])),
  );
  for (const { machine, isInUse } of all) if (isInUse) kept.delete(machine);
  return all.filter(({ machine, isInUse }) => !isInUse && !kept.has(machine));
}
