import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Readable, Writable } from "node:stream";
import { z } from "zod";
import { thisHost } from "./needs.ts";
import { temporaryFolder } from "./temporary.ts";

/** A page as Chromium shows it. */
export interface ShownPage {
  /** What it wrote to the console, and what the browser refused or failed to load. */
  readonly messages: readonly string[];
  /** The value of a JavaScript expression in the page. */
  evaluate(expression: string): Promise<unknown>;
  /** Presses a key, such as `a` or `Escape`. */
  press(key: string): Promise<void>;
  /** The whole page as a PNG. */
  picture(): Promise<Buffer>;
  /** Changes how it is looked at. */
  look(look: Look): Promise<void>;
  /** Calls a method of the Chrome DevTools Protocol. */
  send(method: string, params?: object): Promise<Record<string, unknown>>;
}

/** How a page is looked at. */
export interface Look {
  readonly width: number;
  readonly scheme: "light" | "dark";
  /** 900 by default. */
  readonly height?: number;
  /** Pixels of a picture for each one of the page; 1 by default. */
  readonly scale?: number;
}

/** An expression: by how many pixels the page is wider than its window, without the scroll bar. */
export const tooWide = "document.documentElement.scrollWidth - document.documentElement.clientWidth";

/** A headless Chromium. It is spoken to over pipes, and opens no port. */
export interface Browser extends AsyncDisposable {
  open(url: string, look: Look): Promise<ShownPage>;
}

const answerSchema = z.object({
  id: z.number().optional(),
  method: z.string().optional(),
  sessionId: z.string().optional(),
  result: z.record(z.string(), z.unknown()).optional(),
  error: z.object({ message: z.string() }).optional(),
  params: z.unknown().optional(),
});
type Answer = z.infer<typeof answerSchema>;

/** Without these, it looks for updates and for Google's hosts at every start. */
const quiet = ["background-networking", "component-update", "sync", "gpu", "quic"].map((what) => `--disable-${what}`);

/** Starts Chromium, which must be installed; with `through`, by a command that becomes it, such as nsenter. */
export async function openBrowser(through: readonly string[] = []): Promise<Browser> {
  if (!thisHost().hasProgram("chromium"))
    throw new Error("this test opens a page in a browser; as root: apt-get install -y chromium");
  const folder = await temporaryFolder();
  // Its sandbox refuses to run as root.
  const asRoot = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
  const words = ["--headless", "--no-first-run", "--remote-debugging-pipe", `--user-data-dir=${folder.path}`];
  const [program = "", ...args] = [...through, "chromium", ...words, ...quiet, ...asRoot];
  const child = spawn(program, args, {
    stdio: ["ignore", "ignore", "pipe", "pipe", "pipe"],
  });
  // Its other processes share this pipe, so `close` comes only when none can write to the profile any more.
  child.stderr?.resume();
  const [, , , input, output] = child.stdio;
  const protocol = speak(input as Writable, output as Readable);
  return {
    open: (url, look) => openPage(protocol, url, look),
    [Symbol.asyncDispose]: async () => {
      const ended = once(child, "close");
      child.kill("SIGKILL");
      await ended;
      await folder[Symbol.asyncDispose]();
    },
  };
}

interface Protocol {
  send(method: string, params: object, sessionId?: string): Promise<Record<string, unknown>>;
  /** Calls back for each event of a session. */
  listen(sessionId: string, told: (method: string, params: unknown) => void): void;
}

/** The Chrome DevTools Protocol: JSON messages, each ended by a zero byte. */
function speak(input: Writable, output: Readable): Protocol {
  const waiting = new Map<number, (answer: Answer) => void>();
  const listeners = new Map<string, (method: string, params: unknown) => void>();
  let rest = "";
  let last = 0;
  output.setEncoding("utf8").on("data", (chunk: string) => {
    const messages = (rest + chunk).split("\0");
    rest = messages.pop() ?? "";
    for (const message of messages) {
      const answer = answerSchema.parse(JSON.parse(message));
      if (answer.id !== undefined) waiting.get(answer.id)?.(answer);
      else listeners.get(answer.sessionId ?? "")?.(answer.method ?? "", answer.params);
    }
  });
  return {
    send: async (method, params, sessionId) => {
      last += 1;
      const id = last;
      const answered = new Promise<Answer>((resolve) => void waiting.set(id, resolve));
      input.write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
      const { result = {}, error } = await answered;
      if (error) throw new Error(`${method}: ${error.message}`);
      return result;
    },
    listen: (sessionId, told) => void listeners.set(sessionId, told),
  };
}

async function openPage({ send, listen }: Protocol, url: string, first: Look): Promise<ShownPage> {
  const { targetId } = await send("Target.createTarget", { url: "about:blank" });
  const attached = await send("Target.attachToTarget", { targetId, flatten: true });
  const session = String(attached["sessionId"]);
  const messages: string[] = [];
  const loaded = new Promise<void>((resolve) => {
    listen(session, (method, params) => {
      if (method === "Page.loadEventFired") resolve();
      if (/^Log\.entryAdded|^Runtime\.(?:consoleAPICalled|exceptionThrown)/.test(method))
        messages.push(JSON.stringify(params));
    });
  });
  const own: ShownPage["send"] = (method, params = {}) => send(method, params, session);
  const look: ShownPage["look"] = async ({ width, height = 900, scale = 1, scheme }) => {
    await own("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: scale, mobile: false });
    await own("Emulation.setEmulatedMedia", { features: [{ name: "prefers-color-scheme", value: scheme }] });
  };
  await look(first);
  await own("Emulation.setFocusEmulationEnabled", { enabled: true }); // or only the last page would count as visible
  for (const domain of ["Log", "Runtime", "Page"]) await send(`${domain}.enable`, {}, session);
  await send("Page.navigate", { url }, session);
  await loaded;
  return {
    messages,
    look,
    send: own,
    press: async (key) => {
      const text = { Enter: "\r" }[key] ?? (key.length === 1 ? key : "");
      for (const type of ["keyDown", "keyUp"]) await own("Input.dispatchKeyEvent", { type, key, text });
    },
    picture: async () => {
      await own("Emulation.setScrollbarsHidden", { hidden: true });
      const { cssContentSize } = await own("Page.getLayoutMetrics");
      const width = (await own("Runtime.evaluate", { expression: "innerWidth" }))["result"];
      const clip = { ...Object(cssContentSize), width: Object(width).value, scale: 1 };
      const { data } = await own("Page.captureScreenshot", { clip, captureBeyondViewport: true });
      return Buffer.from(String(data), "base64");
    },
    evaluate: async (expression) => {
      const { result } = await send(
        "Runtime.evaluate",
        { expression, returnByValue: true, awaitPromise: true },
        session,
      );
      return z.object({ value: z.unknown().optional() }).parse(result).value;
    },
  };
}
