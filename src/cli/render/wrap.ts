/** Joins words to lines of at most `width` characters. A longer word has a line of its own. */
export function joinWords(words: readonly string[], width: number): readonly string[] {
  const lines: string[] = [];
  for (const word of words) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= width) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines;
}

/** Wraps each line of a text between words. Indented lines and columns, such as those of a file with a caret below, stay as they are. */
export function wrapText(text: string, width: number | undefined, words = /`[^`]+`\S*|\S+/g): string {
  if (width === undefined) return text;
  const isKept = (line: string): boolean => line.length <= width || /^\s|\S {2}/.test(line);
  const lines = text.split("\n");
  return lines.map((line) => (isKept(line) ? line : joinWords(line.match(words) ?? [], width).join("\n"))).join("\n");
}

/** The same for advice after `next:`: a command at its end, or alone, stays in one piece, so that it can be copied. */
export function wrapAdvice(text: string, width: number | undefined): string {
  return wrapText(text, width, /`[^`]+`\S*|\bbelt .*$|(?<=: )(?!.*: )(?!(?<=^next: )[A-Z`]).*$|\S+/g);
}

/** The characters of a line of help: as the terminal has, but no more than are easy to read. */
export function helpWidth(columns: number | undefined): number {
  return Math.min(columns ?? 100, 100);
}

/** The least room for a text beside a term, in characters. */
const leastRoom = 24;

/**
 * A term and what it means, as in a list of options: beside it, from column `indent` on, or below it on a narrow terminal.
 *
 * @param term may have styles, which take no room; it begins at the left margin.
 */
export function explainedTerm(term: string, meaning: string, indent: number, width: number): string {
  const isBeside = width - indent >= leastRoom;
  const margin = isBeside ? indent : 6;
  const lines = joinWords(meaning.split(" "), width - margin);
  const rest = lines.join(`\n${" ".repeat(margin)}`);
  if (isBeside) return `${term}${rest}`;
  const above = term.trimEnd();
  return `${above}${above === "" ? "" : "\n"}${" ".repeat(margin)}${rest}`;
}
