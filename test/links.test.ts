import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { render } from "../release/docs/render.ts";

const root = path.join(import.meta.dirname, "..");
const textOf = (file: string): string => readFileSync(path.join(root, file), "utf8");
const pages = globSync(["*.md", "{docs,examples}/**/*.md", "test/*/README.md", "bench/README.md"], { cwd: root });
const anchors = new Map(
  pages.map((page) => [page, render(page, textOf(page), (target) => target).passages.map(({ anchor }) => anchor)]),
);

/** Whether the file of a link exists, and has the heading that the link names. */
function leadsSomewhere(from: string, link: string): boolean {
  const [target = "", anchor] = link.split("#");
  const file = target === "" ? from : path.join(path.dirname(from), target);
  return anchor === undefined ? existsSync(path.join(root, file)) : (anchors.get(file)?.includes(anchor) ?? false);
}

it.each(pages)("%s: links lead to files and headings that are there", (page) => {
  const links = textOf(page).match(/(?<=\]\()(?!https?:)[^)\s]+/g) ?? [];
  expect(links.filter((link) => !leadsSomewhere(page, link))).toEqual([]);
});

it("the pages that messages, help, templates, comments and changesets name are there", () => {
  const files = globSync(["{src,page,bench,examples}/**/*.{ts,tsx}", "templates/**/*.yml", ".changeset/*.md", "*.md"], {
    cwd: root,
  });
  const named = files.flatMap((file) =>
    (textOf(file).match(/(?<![\w/])docs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? []).map((link) => ({ file, link })),
  );
  expect(named.map(({ file }) => file)).toContain("src/util/error-codes.ts");
  expect(named.filter(({ link }) => !leadsSomewhere("README.md", link))).toEqual([]);
});

it.each(["docs/nothing.md", "docs/stacks.md#nothing", "#nothing"])("a link to %s is found to be broken", (link) => {
  expect(leadsSomewhere("README.md", link)).toBe(false);
});
