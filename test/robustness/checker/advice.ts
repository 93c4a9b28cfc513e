/** What stands before a command in a sentence, and what ends it there. */
const printed =
  /(?<=(?<!^belt): +|`|&& |\b(?:[Rr]un|then|with|or) |^ {2,})belt ((?:'[^'\n]*'|[^'\n])+?)(?=[.,;:]?$|[.,;:] |[`)]| &&| \(| {2}| (?:again|and|first|or|to)\b)/gm;
/** A sentence about belt, or about a command, is not a command. */
const prose =
  / (?:a|an|cannot|could|does|finds|has|is|it|its|lists|no|not|says|shows|the|their|them|then|was|whether|will|would)(?: |$)/;
/** Nor is a command that has been run. */
const past = /`belt [^`]*` run by|(?<=powered off) with|(?<=last change before that): belt/g;

/** The commands in belt's output, without `belt`. */
export function printedCommands(output: string): readonly string[] {
  const lines = [...output.replace(past, "").matchAll(printed)].map(([, line]) => line);
  return [...new Set(lines.filter((line) => !prose.test(` ${line}`)))];
}

/** Splits a line as a shell would, but expands nothing. */
export function wordsOf(line: string): readonly string[] {
  return (line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []).map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, "$1$2"));
}

/** The words that are meant for belt, and not for a program that it runs. */
export function ownWords(line: string): readonly string[] {
  return wordsOf(line.replace(/ -- .*|(?<=(?:^| )docker) .*|(?<=^ssh \S+) [^-].*/, ""));
}

/** The command and the flags of a line that belt's help does not know. `help` gives nothing for an unknown command. */
export async function unknownWords(line: string, help: (command: string) => Promise<string>) {
  const words = ownWords(line.replace(/^(?:--(?:cluster|host) \S+ )+/, ""));
  const command = words
    .slice(0, 2)
    .filter((word) => /^[a-z][a-z-]*$/.test(word))
    .join(" ");
  const text = await help(command);
  if (text === "") return [command];
  const flags = `${text} ${await help("--all")}`.match(/(?<![\w-])--?[\w-]+/g) ?? [];
  return words.filter((word) => /^--?[a-z]/.test(word) && !flags.includes(word.split("=")[0]));
}
