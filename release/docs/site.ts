import { existsSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import { frame, type MenuGroup } from "./frame.ts";
import { type Rendered, render } from "./render.ts";
import { searchPage, searchScripts } from "./search.ts";

const root = path.resolve(import.meta.dirname, "../..");

/**
 * The files of the site by their paths in it: README.md as the start page, each page that is linked from there or from those, and the
 * other files that they link to, as they are; and the search page with its scripts.
 *
 * @throws Error for a link to a file that is not there.
 */
export function siteFiles(): ReadonlyMap<string, string | Buffer> {
  const pages = new Map<string, Rendered>();
  const files = new Map<string, string | Buffer>([
    ["site.css", readFileSync(path.join(import.meta.dirname, "site.css"))],
  ]);
  const waiting = ["README.md"];
  for (const file of waiting) {
    if (!existsSync(path.join(root, file))) throw new Error(`a page links to ${file}, which is not there`);
    if (pages.has(file) || files.has(file)) continue;
    const content = readFileSync(path.join(root, file));
    if (!file.endsWith(".md")) {
      files.set(file, content);
      continue;
    }
    const page = render(file, content.toString(), addressOf);
    pages.set(file, page);
    waiting.push(...page.targets.map(fileAt));
  }
  const menu = menuOf(readFileSync(path.join(root, "docs/README.md"), "utf8"));
  for (const [file, page] of pages) files.set(addressOf(file), frame(page, addressOf(file), menu));
  files.set("search.html", frame(searchPage, "search.html", menu));
  for (const [file, content] of searchScripts(pages, addressOf)) files.set(file, content);
  return files;
}

/** The menu: the rows of the table of contents of the manual. */
function menuOf(contents: string): readonly MenuGroup[] {
  return [...contents.matchAll(/^\| (.+?) +\| (\[.+)\|$/gm)].map(([, title = "", links = ""]) => ({
    title,
    entries: [...links.matchAll(/\[(.+?)\]\((.+?)\)/g)].map(([, name = "", file = ""]) => ({
      title: name,
      address: addressOf(path.posix.join("docs", file)),
    })),
  }));
}

/** Where the site has a file of the repository, or a folder's README. */
function addressOf(target: string): string {
  return fileAt(target)
    .replace(/README\.md$/, "index.html")
    .replace(/\.md$/, ".html");
}

/** The file that a link to a file or a folder leads to. */
function fileAt(target: string): string {
  const isFolder = statSync(path.join(root, target), { throwIfNoEntry: false })?.isDirectory() ?? false;
  return isFolder ? path.posix.join(target, "README.md") : target;
}
