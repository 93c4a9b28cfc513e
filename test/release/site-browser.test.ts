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

// A start page with a picture, long commands, and the widest tables.
it.each([
  "index",
  "docs/quick-start",
  "docs/reference/commands",
  "docs/reference/cluster-file",
  "docs/troubleshooting",
  "docs/reference/environment",
])("%s fits a phone and a wide window, light and dark, without a message on the console", async (name) => {
  const url = pathToFileURL(path.join(folder.path, `${name}.html`)).href;
  for (const look of [{ width: 400, scheme: "light" } as const, { width: 1920, scheme: "dark" } as const]) {
    const page = await browser.open(url, look);
    expect(page.messages).toEqual([]);
    expect(await page.evaluate("document.querySelector('h1')?.textContent")).toBeTruthy();
    expect(await page.evaluate(tooWide)).toBe(0);
  }
});
