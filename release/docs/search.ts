/** The site's search. It runs in the browser, and only its own page loads scripts. */
import { readFileSync } from "node:fs";
import type { Content } from "./frame.ts";
import type { Rendered } from "./render.ts";

/** The page to which the search box of every page leads. */
export const searchPage: Content = {
  title: "Search",
  sections: [],
  html: `<h1>Search</h1>
<noscript><p>The search needs JavaScript.</p></noscript>
<p id="summary" role="status"></p>
<ol id="results"></ol>
<script defer src="search/minisearch.js"></script>
<script defer src="search/passages.js"></script>
<script defer src="search/results.js"></script>
`,
};

/**
 * The scripts of {@link searchPage} by their paths in the site. The text of the pages is a script too, and none is a module: a page that
 * is opened from the disk may neither fetch a file nor import one.
 *
 * @param pages by their paths from the root of the repository.
 */
export function searchScripts(
  pages: ReadonlyMap<string, Rendered>,
  addressOf: (file: string) => string,
): ReadonlyMap<string, Buffer> {
  const passages = [...pages].flatMap(([file, { title, passages }]) =>
    passages.map(({ heading, anchor, text }) => ({
      id: `${addressOf(file)}#${anchor}`,
      title: heading === title ? title : `${title} › ${heading}`,
      text,
      weight: weightOf(file),
    })),
  );
  const ofLibrary = (file: string): string => readFileSync(new URL(file, import.meta.resolve("minisearch")), "utf8");
  const library = ofLibrary("../umd/index.js").replace(/^\/\/# sourceMappingURL=.*/m, "");
  return new Map([
    ["search/minisearch.js", Buffer.from(`/*! MiniSearch\n${ofLibrary("../../LICENSE.txt")}*/\n${library}`)],
    ["search/passages.js", Buffer.from(`globalThis.passages = ${JSON.stringify(passages)};\n`)],
    ["search/results.js", readFileSync(new URL("search-results.js", import.meta.url))],
  ]);
}

/** The factor of a page's scores: the manual ranks above the library's many short entries and the pages for contributors. */
function weightOf(file: string): number {
  const isForDevelopers = /^docs\/(?:contributing\/|reference\/library\.md)/.test(file);
  return file === "README.md" || (file.startsWith("docs/") && !isForDevelopers) ? 1 : 0.3;
}
