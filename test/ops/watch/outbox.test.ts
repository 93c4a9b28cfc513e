import path from "node:path";
import { afterEach, expect, it, vi } from "vitest";
import { Outbox } from "../../../src/ops/watch/outbox.ts";
import { Reporter } from "../../../src/ops/watch/reports.ts";
import { systemClock as clock } from "../../../src/util/async/clock.ts";
import { Secret } from "../../../src/util/secret.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const { signal } = new AbortController();

afterEach(() => vi.unstubAllGlobals());

// The channels end their deliveries so many microtasks apart, and the disk finishes their writes in any order.
it.for([0, 1, 2, 3, 4, 5, 6, 7])("sends its own alerts once on each channel, also after a restart: %i", async (lag) => {
  await using folder = await temporaryFolder();
  const got = { webhook: 0, command: 0 };
  vi.stubGlobal("fetch", async () => {
    got.webhook += 1;
    return new Response(null);
  });
  const run = async () => {
    got.command += 1;
    for (let left = lag; left > 0; left -= 1) await Promise.resolve();
    return { code: 0 };
  };
  const context = {
    deps: { clock, run },
    folder: { alerts: path.join(folder.path, "alerts.json") },
    spec: { name: "shop", watch: { notify: { command: "tell", webhook: new Secret("http://localhost:1/hook") } } },
  };
  const start = () => new Outbox("ann", new Reporter(clock, () => {}));
  const outages = 5;
  for (let number = 1; number <= outages; number += 1) {
    const outbox = start();
    await outbox.noteOwn(context, { conditions: new Map([[`outage${number}`, "no answer"]]), lasts: () => true });
    await outbox.deliver(context, undefined, signal);
    await start().deliver(context, undefined, signal);
  }
  expect(got).toEqual({ webhook: outages, command: outages });
});
