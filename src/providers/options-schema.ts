import { z } from "zod";

/** One issue that a schema found, as zod reports it. */
export interface OptionsIssue {
  readonly message: string;
  readonly path: readonly PropertyKey[];
  readonly code?: string | undefined;
}

/** What a schema must offer: zod's `safeParse`, from any copy or version of zod, or anything that behaves like it. */
export interface OptionsParser {
  safeParse(
    value: unknown,
  ):
    | { readonly success: true; readonly data: unknown }
    | { readonly success: false; readonly error: { readonly issues: readonly OptionsIssue[] } };
  /** Set if the schema can produce its JSON Schema (https://standardschema.dev/json-schema), which zod does from 4.2 on. */
  readonly "~standard"?: {
    readonly jsonSchema?: { input(options: { readonly target: "draft-2020-12" }): Readonly<Record<string, unknown>> };
  };
}

/** The schema of a provider's block in the cluster file: a parser, or a JSON Schema (draft 2020-12) as plain data, without a library. */
export type OptionsSchema = OptionsParser | Readonly<Record<string, unknown>>;

/**
 * The schema as a zod schema of beltkit's own, which exports as much JSON Schema as the given one does.
 *
 * @throws Error for an unusable JSON Schema.
 */
export function optionsSchema(schema: OptionsSchema): z.ZodType {
  if (!isParser(schema)) return z.fromJSONSchema(schema);
  if (schema instanceof z.ZodType && exportsJsonSchema(schema)) return schema;
  return wrapped(schema);
}

function isParser(schema: OptionsSchema): schema is OptionsParser {
  return "safeParse" in schema && typeof schema.safeParse === "function";
}

/** Another copy of zod may have a version whose schemas ours does not fully understand. */
function exportsJsonSchema(schema: z.ZodType): boolean {
  try {
    z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
    return true;
  } catch {
    return false;
  }
}

function wrapped(schema: OptionsParser): z.ZodType {
  const parsing = z.unknown().transform((value, context) => {
    const result = schema.safeParse(value);
    if (result.success) return result.data;
    for (const issue of result.error.issues) context.addIssue(rawIssue(issue));
    return z.NEVER;
  });
  return parsing.meta(jsonSchemaOf(schema));
}

const unrecognized = z.object({ code: z.literal("unrecognized_keys"), keys: z.array(z.string()) });
const wrongType = z.object({
  code: z.literal("invalid_type"),
  expected: z.enum(["string", "number", "int", "boolean", "array", "object", "record"]),
});
const wrongValue = z.object({ code: z.literal("invalid_value"), values: z.array(z.string()) });
const structured = z.discriminatedUnion("code", [unrecognized, wrongType, wrongValue]);

/** Issues that beltkit words better itself are passed on in structured form; all others keep the schema's message. */
function rawIssue(issue: OptionsIssue): Parameters<z.core.$RefinementCtx["addIssue"]>[0] {
  const common = { message: issue.message, path: [...issue.path] };
  const { data } = structured.safeParse(issue);
  switch (data?.code) {
    case "unrecognized_keys":
      return { ...common, code: data.code, keys: data.keys };
    case "invalid_value":
      return { ...common, code: data.code, values: data.values };
    case "invalid_type":
      return { ...common, code: data.code, expected: data.expected };
    default:
      return { ...common, code: "custom" };
  }
}

function jsonSchemaOf(schema: OptionsParser): Readonly<Record<string, unknown>> {
  try {
    const {
      $schema: _,
      id: __,
      ...exported
    } = schema["~standard"]?.jsonSchema?.input({ target: "draft-2020-12" }) ?? {};
    return exported;
  } catch {
    return {}; // a part that JSON Schema cannot express
  }
}
