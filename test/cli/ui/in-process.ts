import { vi } from "vitest";
import type { Cluster } from "../../../src/api/types.ts";
import { createInterrupts } from "../../../src/cli/host/interrupts.ts";
import { main } from "../../../src/cli/main.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { Captured, fakeIo, type Setting } from "../fakes.ts";

/** `belt ui` in this process, on a cluster that is open already. Resolves once it has printed its link. */
export async function uiOn(cluster: Cluster, words: readonly string[] = ["--no-open"], setting: Setting = {}) {
  const [stdout, stderr] = [new Captured(), new Captured()];
  const interrupts = createInterrupts({ say: () => {}, exit: () => {} });
  const library = { open: async () => cluster };
  const io = fakeIo(stdout, stderr, { clock: systemClock, interrupts, library, ...setting });
  let code: number | undefined;
  const ended = main(["--cluster", "shop", "ui", ...words], io).then((exitCode) => {
    code = exitCode;
  });
  await vi.waitUntil(() => stdout.text !== "" || code !== undefined, { timeout: 30_000, interval: 10 });
  const stop = async (): Promise<number | undefined> => {
    if (code === undefined) interrupts.receive("SIGINT");
    await ended;
    return code;
  };
  const url = /http:[^"\s]+/.exec(stdout.text)?.[0] ?? "";
  return { url, stdout, stderr, stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}
