/** The value of a JSON text; `undefined` if there is no text, or it is not JSON. */
export function jsonOrNothing(text: string | undefined): unknown {
  try {
    return JSON.parse(text ?? "");
  } catch {
    return undefined;
  }
}
