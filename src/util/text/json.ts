/** The value of a JSON text; `undefined` if it is none. */
export function parseJson(text: string | undefined): unknown {
  try {
    return JSON.parse(text ?? "");
  } catch {
    return undefined;
  }
}

/** Parses JSON so that `JSON.stringify` writes the same numbers again: integers beyond 2^53 keep their digits. */
export function parseExactly(text: string): unknown {
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) =>
    Number.isInteger(value) && !Number.isSafeInteger(value) && context?.source !== undefined
      ? JSON.rawJSON(context.source)
      : value,
  );
}
