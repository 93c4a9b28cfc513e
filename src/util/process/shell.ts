const PLAIN = /^[A-Za-z0-9_@%+=:,./-]+$/;

/** Reserved words of a shell at the start of a command (POSIX XCU 2.4, and bash's). */
const RESERVED = /^(case|coproc|do|done|elif|else|esac|fi|for|function|if|in|select|then|time|until|while)$/;

/** One word, quoted for a POSIX shell if necessary. Brackets are always quoted, because shells expand them. */
export function quoteArgument(word: string): string {
  return PLAIN.test(word) ? word : quoted(word);
}

/** A command line from its words, quoted so that a shell sees exactly these words: no assignment, keyword or glob. */
export function quoteCommand(argv: readonly string[]): string {
  return argv
    .map((word, index) =>
      index === 0 && (word.includes("=") || RESERVED.test(word)) ? quoted(word) : quoteArgument(word),
    )
    .join(" ");
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}
