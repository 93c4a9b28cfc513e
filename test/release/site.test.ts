import path from "node:path";
import { expect, it } from "vitest";
import { highlight } from "../../release/docs/highlight.ts";
import { siteFiles } from "../../release/docs/site.ts";

const files = siteFiles();
const pages = [...files].flatMap(([file, content]) => (typeof content === "string" ? [{ file, content }] : []));

it.each(pages)("$file: every link leads to a page and a heading that are there", ({ file, content }) => {
  const links = [...content.matchAll(/ (?:href|src|action)="([^"]*)"/g)].map(([, link = ""]) => link);
  const own = links.filter((link) => !/^(?:https?|mailto):/.test(link));
  expect(own.length).toBeGreaterThan(5);
  expect(own.filter((link) => !leadsSomewhere(file, link))).toEqual([]);
});

it("has the pages that the start page names, and the references", () => {
  const named = ["index.html", "docs/quick-start.html", "docs/reference/commands.html", "docs/recovery.html"];
  expect([...files.keys()]).toEqual(expect.arrayContaining(named));
});

it("has a menu by topic, in which a page's own topic is open", () => {
  const menu = /<nav.*<\/nav>/.exec(String(files.get("docs/backups.html")))?.[0];
  expect(menu?.match(/<details open><summary>\w+/g)).toEqual(["<details open><summary>Data"]);
  expect(menu).toContain('<a href="providers/ssh.html">Existing hosts</a>');
});

it("loads scripts only on the search page, and nothing from another host", () => {
  expect(pages.filter(({ content }) => content.includes("<script")).map(({ file }) => file)).toEqual(["search.html"]);
  const loading = /<(?:script|link|img)\b[^>]* (?:src|href)="(?:\w+:)?\/\//;
  expect(pages.filter(({ content }) => loading.test(content)).map(({ file }) => file)).toEqual([]);
});

it("ships the license of the search library with its code", () => {
  expect(String(files.get("search/minisearch.js"))).toMatch(/^\/\*! MiniSearch\nCopyright /);
});

it("colors a command and its flags but not its subcommand, and a here-document by its file's language", () => {
  expect(highlight("belt ls --json", "sh")).toBe(
    '<span class="hljs-title">belt</span> ls <span class="hljs-attr">--json</span>',
  );
  const html = highlight("cat > a.yml <<'END'\nname: a\nEND\nbelt up", "sh");
  expect(html).toContain('<span class="hljs-attr">name:</span>');
  expect(html).toMatch(/END\n<span class="hljs-title">belt<\/span> up$/);
});

function leadsSomewhere(from: string, link: string): boolean {
  const [target = "", anchor] = link.split("#");
  const content = files.get(target === "" ? from : path.posix.join(path.posix.dirname(from), target));
  return content !== undefined && (anchor === undefined || content.includes(` id="${anchor}"`));
}
