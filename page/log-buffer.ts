import type { PageLine } from "../src/cli/ui/messages.ts";

/** A line of a log, or a notice among them, which has no task. */
export interface Line extends PageLine {
  readonly key: number;
}

/** How much is kept for searching. The oldest lines go first, so a tab that stays open does not grow. */
export const kept = { lines: 10_000, characters: 4_000_000 };

/** The last lines of a service, each once, also if the stream is opened again. */
export class LogBuffer {
  #lines: Line[] = [];
  #characters = 0;
  #count = 0;
  /** The time of each task's last line when the stream was opened. */
  #seen = new Map<string, string>();

  /** How many lines there ever were. */
  get count(): number {
    return this.#count;
  }

  get lines(): readonly Line[] {
    return this.#lines;
  }

  /** Begins a new stream, and returns the time of the last line; empty if there is none. */
  resume(): string {
    this.#seen = new Map(this.#lines.map((line) => [sourceOf(line), line.time]));
    return this.#lines.findLast(({ time }) => time !== "")?.time ?? "";
  }

  add(lines: readonly PageLine[]): void {
    for (const line of lines) if (line.time > (this.#seen.get(sourceOf(line)) ?? "")) this.#push(line);
    this.#trim();
  }

  /** Adds a notice, unless it is the last line already. */
  note(text: string): void {
    if (this.#lines.at(-1)?.text !== text) this.#push({ time: "", task: "", node: "", text });
    this.#trim();
  }

  #push(line: PageLine): void {
    this.#lines.push({ ...line, key: this.#count++ });
    this.#characters += line.text.length;
  }

  #trim(): void {
    let drop = 0;
    while (this.#lines.length - drop > kept.lines || this.#characters > kept.characters)
      this.#characters -= this.#lines[drop++]?.text.length ?? 0;
    this.#lines.splice(0, drop);
  }
}

function sourceOf({ task, node }: PageLine): string {
  return `${task} ${node}`;
}
