import { visible } from "../../util/text/visible.ts";

/** A piece of a page. Only {@link html} makes it, so that no text from a log can be one. */
export class Html {
  readonly #text: string;

  constructor(parts: readonly string[], values: readonly Inserted[]) {
    this.#text = parts.map((part, index) => part + textOf(values[index])).join("");
  }

  toString(): string {
    return this.#text;
  }
}

/** What a page may contain: texts are escaped, pieces are not, and `undefined` is nothing. */
export type Inserted = string | number | undefined | Html | readonly Html[];

/** A template for a piece of a page. */
export function html(parts: TemplateStringsArray, ...values: readonly Inserted[]): Html {
  return new Html(parts, values);
}

function textOf(value: Inserted): string {
  if (value === undefined) return "";
  if (value instanceof Html) return value.toString();
  return typeof value === "object" ? value.join("") : escaped(String(value));
}

/** For texts between tags and in quoted attributes. Characters that turn the writing direction are shown as their codes. */
function escaped(text: string): string {
  return visible(text).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
