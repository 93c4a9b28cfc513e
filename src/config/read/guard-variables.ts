/** A text in which no `${…}` can break YAML's grammar, and the function that restores values read from it. */
export interface GuardedText {
  readonly text: string;
  readonly restore: (text: string) => string;
}

/** Unicode's private-use area, to which ASCII characters are shifted. */
const OFFSET = 0xe000;

/**
 * Makes `{ password: ${VAR} }` valid YAML, where a brace would otherwise start a map: the characters of each `${…}` are replaced
 * one for one with private-use characters, so that offsets stay the same. References with quotes or backslashes are left to
 * YAML's own quoting.
 */
export function guardVariables(text: string): GuardedText {
  if (/[\uE000-\uE07F]/.test(text)) return { text, restore: (same) => same };
  const guarded = text.replace(/\$\{[^}"'\\\r\n]*\}/g, (reference) => shift(reference, OFFSET));
  return { text: guarded, restore: (read) => read.replace(/[\uE000-\uE07F]+/g, (letters) => shift(letters, -OFFSET)) };
}

function shift(text: string, by: number): string {
  return [...text].map((char) => (isShiftable(char) ? String.fromCharCode(char.charCodeAt(0) + by) : char)).join("");
}

function isShiftable(char: string): boolean {
  const code = char.charCodeAt(0);
  return code < 0x80 || (code >= OFFSET && code < OFFSET + 0x80);
}
