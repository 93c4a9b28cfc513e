import path from "node:path";
import MarkdownIt, { type Token } from "markdown-it";
import { highlight } from "./highlight.ts";
import { anchorOf } from "./markdown.ts";

/** A page of the site as HTML, without what is around it. */
export interface Rendered {
  readonly title: string;
  readonly html: string;
  /** The headings of the second level. */
  readonly sections: readonly { readonly title: string; readonly anchor: string }[];
  /** The files of the repository that it links to or shows, as paths from its root. */
  readonly targets: readonly string[];
  /** Its text without markup, cut at every heading. */
  readonly passages: readonly Passage[];
}

/** A heading of any level, and the text up to the next heading. */
export interface Passage {
  readonly heading: string;
  readonly anchor: string;
  readonly text: string;
}

/**
 * Renders a page in Markdown.
 *
 * @param file its path from the root of the repository.
 * @param addressOf where the site has another file, as a path from its root.
 */
export function render(file: string, text: string, addressOf: (target: string) => string): Rendered {
  const markdown = new MarkdownIt({ highlight });
  const targets: string[] = [];
  const [seen, sections] = [new Map<string, number>(), [] as { title: string; anchor: string }[]];
  const led = (link: string): string => {
    const [target = "", anchor] = link.split("#");
    if (/^[a-z]+:/.test(link) || target === "") return link;
    const named = path.posix.join(path.posix.dirname(file), decodeURI(target));
    targets.push(named);
    const from = path.posix.dirname(addressOf(file));
    return `${path.posix.relative(from, addressOf(named))}${anchor === undefined ? "" : `#${anchor}`}`;
  };
  const tokens = markdown.parse(text, {});
  labelCells(tokens);
  for (const [index, token] of tokens.entries()) {
    for (const inner of token.children ?? [])
      for (const name of ["href", "src"]) {
        const link = inner.attrGet(name);
        if (link !== null) inner.attrSet(name, led(String(link)));
      }
    if (token.type !== "heading_open") continue;
    const title = textOf(tokens[index + 1]);
    const plain = anchorOf(title);
    const count = seen.get(plain) ?? 0;
    seen.set(plain, count + 1);
    const anchor = count === 0 ? plain : `${plain}-${count}`; // as GitHub does
    token.attrSet("id", anchor);
    if (token.tag === "h2") sections.push({ title, anchor });
  }
  markdown.renderer.rules["table_open"] = (all, index, options, _, self) =>
    `<div class="table">${self.renderToken(all, index, options)}`;
  markdown.renderer.rules["table_close"] = () => "</table></div>";
  const html = markdown.renderer.render(tokens, markdown.options, {});
  return { title: textOf(tokens[1]), html, sections, targets, passages: passagesOf(tokens) };
}

/** Cuts a page at its headings, which must have their anchors already. */
function passagesOf(tokens: readonly Token[]): readonly Passage[] {
  const starts = [...tokens.keys()].filter((index) => tokens[index]?.type === "heading_open");
  return starts.map((start, number) => {
    const [opening, heading, ...body] = tokens.slice(start, starts[number + 1]);
    const text = body.map((token) => (token.type === "inline" ? textOf(token) : token.content)).join(" ");
    return { heading: textOf(heading), anchor: String(opening?.attrGet("id")), text: text.replace(/\s+/g, " ").trim() };
  });
}

/** Marks tables of four or more columns, and gives their cells the column's title: narrow screens show each row as a list. */
function labelCells(tokens: readonly Token[]): void {
  let [table, titles, column]: [Token | undefined, string[], number] = [undefined, [], 0];
  for (const [index, token] of tokens.entries()) {
    if (token.type === "table_open") [table, titles] = [token, []];
    else if (token.type === "th_open") titles.push(textOf(tokens[index + 1]));
    else if (token.type === "tr_open") column = 0;
    else if (token.type === "td_open" && titles.length >= 4) {
      table?.attrSet("class", "wide");
      token.attrSet("data-title", titles[column++] ?? "");
    }
  }
}

/** The text of a heading, cell or paragraph, without its markup. */
function textOf(inline: Token | undefined): string {
  return (inline?.children ?? []).map(({ type, content }) => (type === "softbreak" ? " " : content)).join("");
}
