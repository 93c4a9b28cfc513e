import path from "node:path";
import type { Rendered } from "./render.ts";

/** A page in the menu. */
export interface MenuEntry {
  readonly title: string;
  /** Its path from the root of the site. */
  readonly address: string;
}

/** Pages on one topic. */
export interface MenuGroup {
  readonly title: string;
  readonly entries: readonly MenuEntry[];
}

/** What a frame goes around. */
export type Content = Pick<Rendered, "title" | "html" | "sections">;

/** A whole page: the search box, the menu, the page's own sections, and its text. */
export function frame({ title, html, sections }: Content, address: string, menu: readonly MenuGroup[]): string {
  const to = (other: string): string => path.posix.relative(path.posix.dirname(address), other);
  const item = (entry: MenuEntry): string => {
    const isHere = entry.address === address;
    const inner = isHere ? sections.map((one) => `<li><a href="#${one.anchor}">${escaped(one.title)}</a></li>`) : [];
    const below = inner.length === 0 ? "" : `<ul>${inner.join("")}</ul>`;
    return `<li><a href="${to(entry.address)}"${isHere ? ' aria-current="page"' : ""}>${escaped(entry.title)}</a>${below}</li>`;
  };
  const groups = menu.map((group) => {
    const isOpen = address === "index.html" || group.entries.some((entry) => entry.address === address);
    return `<details${isOpen ? " open" : ""}><summary>${escaped(group.title)}</summary><ul>${group.entries.map(item).join("")}</ul></details>`;
  });
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escaped(title)}${title === "beltkit" ? "" : " · beltkit"}</title>
<link rel="stylesheet" href="${to("site.css")}">
</head>
<body>
<header>
<a href="${to("index.html")}">beltkit</a>
<form role="search" action="${to("search.html")}"><input type="search" name="q" placeholder="Search" aria-label="Search the documentation"></form>
<a href="#pages">Pages</a>
</header>
<main>
${html}</main>
<nav id="pages" aria-label="Pages">${groups.join("")}</nav>
</body>
</html>
`;
}

function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll('"', "&quot;");
}
