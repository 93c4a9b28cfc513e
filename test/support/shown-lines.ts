/** What differs from run to run in a line of output, and what stands for it. */
const varying: readonly (readonly [RegExp, string])[] = [
  [/\b(?:\d+ min(?: \d+ s)?|\d+(?:\.\d)? s)\b/g, "DURATION"],
  [/\b\d+\.\d+\.\d+\.\d+\b/g, "ADDRESS"],
  [/\b\d{4}-\d\d-\d\d\b/g, "DATE"],
  [/\b\d+\.\d+\.\d+\+dfsg\d+\b/g, "ENGINE"],
  [/\b[a-z0-9]{25}\b/g, "NODE"],
];

/** A line of output without its alignment, and without what differs from run to run. */
export function comparable(line: string): string {
  const words = line.trim().split(/\s+/).join(" ");
  return varying.reduce((text, [pattern, name]) => text.replace(pattern, name), words);
}

/** Matches a whole {@link comparable} line that a page shows like this; `…` stands for any text within the line. */
export function patternOf(shown: string): RegExp {
  const parts = comparable(shown).split("…");
  return new RegExp(`^${parts.map((part) => RegExp.escape(part)).join(".*")}$`, "m");
}
