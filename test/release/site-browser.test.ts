import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { siteFiles } from "../../release/docs/site.ts";
import { type Browser, openBrowser, tooWide } from "../support/browser.ts";
import { temporaryFolder } from "../support/temporary.ts";

let browser: Browser;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
beforeAll(async () => {
  folder = await temporaryFolder();
  for (const [file, content] of siteFiles()) {
    await mkdir(path.dirname(path.join(folder.path, file)), { recursive: true });
    await writeFile(path.join(folder.path, file), content);
  }
  browser = await openBrowser();
});
afterAll(async () => {
  await browser?.[Symbol.asyncDispose]();
  await folder[Symbol.asyncDispose]();
});

const phone = { width: 400, scheme: "light" } as const;
const patiently = { timeout: 30_000 };
const urlOf = (address: string): string => new URL(address, pathToFileURL(`${folder.path}/`)).href;

/** An expression: the addresses of the search results. */
const results = "[...document.querySelectorAll('#results a')].map((link) => link.href)";
const typing = (query: string): string =>
  `document.forms[0].q.value = ${JSON.stringify(query)}; document.forms[0].q.dispatchEvent(new Event("input"))`;

// A start page with a picture, long commands, and the widest tables.
it.each([
  "index",
  "search",
  "docs/tutorial",
  "docs/quick-start",
  "docs/reference/commands",
  "docs/reference/cluster-file",
  "docs/troubleshooting",
  "docs/reference/errors",
  "docs/reference/environment",
])("%s fits a phone and a wide window, light and dark, without a message on the console", async (name) => {
  const url = urlOf(`${name}.html`);
  for (const look of [phone, { width: 1920, scheme: "dark" } as const]) {
    const page = await browser.open(url, look);
    expect(page.messages).toEqual([]);
    expect(await page.evaluate("document.querySelector('h1')?.textContent")).toBeTruthy();
    expect(await page.evaluate(tooWide)).toBe(0);
  }
});

it("the search box of a page leads to results whose links lead to the passage", async () => {
  const page = await browser.open(urlOf("docs/providers/docker.html"), phone);
  await page.evaluate("document.forms[0].q.value = 'stack rollback'; document.forms[0].requestSubmit(); true");
  await expect
    .poll(() => page.evaluate(results), patiently)
    .toContain(urlOf("docs/reference/commands.html#belt-stack-rollback"));
  expect(await page.evaluate("document.querySelector('mark').textContent")).toMatch(/stack|rollback/i);
  expect(await page.evaluate(tooWide)).toBe(0);
  await page.evaluate("document.querySelector('#results a').click(); true");
  await expect
    .poll(() => page.evaluate("document.querySelector(':target')?.textContent ?? ''"), patiently)
    .toMatch(/rollback/);
  expect(page.messages).toEqual([]);
});

it.each([
  ["a topic", "restore a cluster", "docs/backups.html#restore-a-cluster"],
  ["the start of a word", "hetzn", "docs/providers/hetzner.html#hetzner"],
  ["a typo", "hetzer", "docs/providers/hetzner.html#hetzner"],
  ["a command", "belt evacuate", "docs/reference/commands.html#belt-evacuate"],
  ["an error code", "swarm.damaged", "docs/reference/errors.html#codes-swarm"],
])("a search for %s, %j, has %s among its first five results", async (_, query, address) => {
  const page = await browser.open(urlOf("search.html"), phone);
  await page.evaluate(typing(query));
  expect(await page.evaluate(`${results}.slice(0, 5)`)).toContain(urlOf(address));
  expect(page.messages).toEqual([]);
});

it("a search says when nothing matches, and takes markup and brackets as text", async () => {
  const page = await browser.open(urlOf("search.html"), phone);
  await page.evaluate(typing("<i>zzyzzyva</i>"));
  expect(await page.evaluate("document.querySelector('#summary').textContent")).toBe(
    "No results for “<i>zzyzzyva</i>”.",
  );
  expect(await page.evaluate(results)).toEqual([]);
  await page.evaluate(typing("node[1:"));
  expect(await page.evaluate("[...document.querySelectorAll('mark')].map((one) => one.textContent)")).toContain(
    "node[1:",
  );
  expect(page.messages).toEqual([]);
});

it.each(["light", "dark"] as const)(
  "code has several colors in the %s scheme, each readable on its block",
  async (scheme) => {
    for (const name of ["docs/tutorial.html", "docs/pipelines.html"]) {
      const page = await browser.open(urlOf(name), { width: 1280, scheme });
      const ground = await page.evaluate("getComputedStyle(document.querySelector('pre')).backgroundColor");
      const colors = await page.evaluate(
        "[...new Set([...document.querySelectorAll('pre span')].map((one) => getComputedStyle(one).color))]",
      );
      expect(colors.length).toBeGreaterThan(3);
      expect(colors.filter((color) => contrast(color, ground) < 4.5)).toEqual([]);
    }
  },
);

/** The contrast ratio of two `rgb(…)` colors, as WCAG defines it; text needs 4.5. */
function contrast(...colors: readonly string[]): number {
  const luminances = colors.map((color) => {
    const channels = color.match(/\d+/g).map((value) => Number(value) / 255);
    const [red, green, blue] = channels.map((one) => (one <= 0.04045 ? one / 12.92 : ((one + 0.055) / 1.055) ** 2.4));
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
  });
  return (Math.max(...luminances) + 0.05) / (Math.min(...luminances) + 0.05);
}
