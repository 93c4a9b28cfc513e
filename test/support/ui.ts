import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { ShownPage } from "./browser.ts";

/** A `belt ui` that runs. Disposing presses Ctrl-C, and rejects unless it ends as it should. */
export interface RunningUi extends AsyncDisposable {
  readonly url: string;
  readonly pid: number;
}

/** Starts `belt ui` as a process; `argv` is the program. Resolves once it has printed its link. */
export async function startUi(
  argv: readonly string[],
  cwd: string,
  env: Readonly<Record<string, string>> = {},
): Promise<RunningUi> {
  const [command = "", ...words] = [...argv, "ui", "--no-open"];
  const child = spawn(command, words, { cwd, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
  let said = "";
  child.stderr.on("data", (chunk) => {
    said += chunk;
  });
  const ended = once(child, "close");
  const [url] = await Promise.race([once(createInterface(child.stdout), "line"), ended.then(() => [])]);
  if (url === undefined) throw new Error(`belt ui has ended: ${said}`);
  return {
    url,
    pid: child.pid ?? 0,
    [Symbol.asyncDispose]: async () => {
      child.kill("SIGINT");
      const [code] = await ended;
      if (code !== 130) throw new Error(`belt ui ended with ${code}: ${said}`);
    },
  };
}

/** The text of each element that a selector finds. */
export async function textsOf(page: ShownPage, selector: string): Promise<readonly string[]> {
  const all = `[...document.querySelectorAll(${JSON.stringify(selector)})]`;
  return (await page.evaluate(`${all}.map((one) => one.textContent)`)) as string[];
}

/** Resolves as soon as the page has an element for a selector. */
export async function shows(page: ShownPage, selector: string): Promise<void> {
  await page.evaluate(`new Promise((resolve) => {
    const look = () => document.querySelector(${JSON.stringify(selector)}) && resolve(observer.disconnect());
    const observer = new MutationObserver(look);
    observer.observe(document, { childList: true, subtree: true, attributes: true });
    look();
  })`);
}
