import { z } from "zod";
import { BeltError, messageOf } from "../util/errors.ts";
import { type OptionsSchema, optionsSchema } from "./options-schema.ts";
import type { Provider, ProviderPlugin } from "./provider.ts";

/** The version of the contract between beltkit and third-party providers; a plugin's `contract` must equal it. */
export const contractVersion = 1;

/** A provider as its author writes it: a plugin plus its contract version, with an options schema of any kind. */
export interface ProviderDefinition extends Omit<ProviderPlugin, "options"> {
  readonly contract: typeof contractVersion;
  readonly options: OptionsSchema;
}

/** Where a plugin comes from, for messages, and the name it must have, if one is required. */
export interface PluginOrigin {
  /** Begins a sentence: "node_modules/beltkit-provider-mine". */
  readonly from: string;
  readonly name?: string;
}

/**
 * Checks a third-party provider and returns it ready for use. A provider package exports the result as its default.
 *
 * @throws BeltError `usage.plugin`, listing everything that is wrong with it.
 */
export function defineProvider(definition: ProviderDefinition): ProviderPlugin {
  return checkedPlugin(definition, { from: `the provider ${definition.name}` });
}

/**
 * Like `defineProvider`, for any module export. An already defined provider passes unchanged.
 *
 * @throws BeltError `usage.plugin`
 */
export function checkedPlugin(exported: unknown, { from, name }: PluginOrigin): ProviderPlugin {
  checkContract(exported, from);
  const result = shape.safeParse(exported);
  if (!result.success)
    throw unusablePlugin(
      from,
      result.error.issues.map(({ path, message }) => `${path.join(".")} ${message}`).join("; "),
    );
  const plugin = result.data;
  if (name !== undefined && plugin.name !== name)
    throw unusablePlugin(from, `its name is ${plugin.name}, expected ${name}`);
  const { policy, zones, mtu, publishes, ...rest } = plugin;
  return {
    ...rest,
    ...(policy === undefined ? {} : { policy }),
    ...(zones === undefined ? {} : { zones }),
    ...(publishes === undefined ? {} : { publishes }),
    ...(mtu === undefined ? {} : { mtu }),
    options: usableSchema(plugin.options, from),
    describe: (options) => plugin.describe.call(exported, options),
    open: async (context) => checkedProvider(await plugin.open.call(exported, context), plugin.name, from),
  };
}

const integerBetween = (least: number, most: number) => {
  const error = `must be a whole number from ${least} to ${most}`;
  return z.int({ error }).min(least, { error }).max(most, { error });
};
const text = (what: string) => z.string({ error: `must be ${what}` }).min(1, { error: "must not be empty" });
const choice = <const T extends readonly [string, ...string[]]>(values: T) =>
  z.enum(values, { error: `must be ${values.map((value) => `"${value}"`).join(" or ")}` });
const callable = <T>() => z.custom<T>((value) => typeof value === "function", { error: "must be a function" });

const shape = z.object({
  contract: z.literal(contractVersion),
  name: z
    .string({ error: "must be the provider's name" })
    .regex(/^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/, { error: "must consist of lowercase letters, digits and hyphens" }),
  title: text("one line of text"),
  pace: z
    .object(
      {
        pollMs: integerBetween(10, 600_000),
        batch: integerBetween(1, 1000),
        parallel: integerBetween(1, 100),
        settleMs: integerBetween(0, 3_600_000).optional(),
      },
      { error: "must have pollMs, batch and parallel" },
    )
    .transform(({ settleMs, ...pace }) => (settleMs === undefined ? pace : { ...pace, settleMs })),
  hostKeys: choice(["each", "call", "own"]),
  firewall: choice(["provider", "host", "none"]),
  zones: z.literal(true, { error: "must be true or omitted" }).optional(),
  publishes: z.literal(true, { error: "must be true or omitted" }).optional(),
  mtu: integerBetween(576, 1500).optional(),
  policy: text("a string").optional(),
  options: z.custom<OptionsSchema>((value) => typeof value === "object" && value !== null, {
    error: "must be a schema with safeParse, or a JSON Schema",
  }),
  describe: callable<ProviderPlugin["describe"]>(),
  open: callable<ProviderPlugin["open"]>(),
});

const versioned = z.object({ contract: z.unknown() });

function checkContract(exported: unknown, from: string): void {
  if (exported === undefined)
    throw unusablePlugin(from, "it has no default export: its main module must `export default defineProvider({ … })`");
  const { success, data } = versioned.safeParse(exported);
  if (!success || data.contract === contractVersion) return;
  if (typeof data.contract !== "number")
    throw unusablePlugin(from, `contract must be ${contractVersion}, the contract version that it was written for`);
  const isNewer = data.contract > contractVersion;
  throw new BeltError(
    "usage.plugin",
    `${from} was written for provider contract ${data.contract}; this version of beltkit uses contract ${contractVersion}`,
    { hint: isNewer ? "Update beltkit, or install an older version of the provider." : "Update the provider." },
  );
}

function usableSchema(options: OptionsSchema, from: string): z.ZodType {
  try {
    return optionsSchema(options);
  } catch (cause) {
    throw unusablePlugin(from, `options is not a usable schema: ${messageOf(cause)}`, cause);
  }
}

const members = ["check", "list", "create", "remove", Symbol.asyncDispose] as const;

/** Checked here, because a provider without a required member would fail halfway through a command. */
function checkedProvider(provider: Provider, name: string, from: string): Provider {
  const lacking = members.filter((member) => typeof provider?.[member] !== "function").map(String);
  if (lacking.length > 0) throw unusablePlugin(from, `the object that open() returns lacks ${lacking.join(", ")}`);
  if (provider.name !== name)
    throw unusablePlugin(from, `the object that open() returns is named ${provider.name}, not ${name}`);
  return provider;
}

function unusablePlugin(from: string, why: string, cause?: unknown): BeltError {
  return new BeltError("usage.plugin", `${from} is not a usable provider: ${why}`, {
    hint: "Report this to the provider's author. beltkit/conformance has the tests that a provider must pass.",
    cause,
  });
}
