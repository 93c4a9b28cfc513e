import { readFile, writeFile } from "node:fs/promises";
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

/** As 0.3.0 wrote it. */
const unversioned =
  '{"alerts":{"blind":"no manager answers"},"owners":{"blind":"ann"},"outbox":[{"key":"blind","condition":"no manager answers","state":"begins","id":"471031bdd01af083","at":"2026-01-01T00:00:00.000Z","due":["command"]}]}';

/** One round of a watcher that finds this file. Its command fails on one-off events. */
async function roundWith(stored: string, news = []) {
  await using folder = await temporaryFolder();
  const alerts = path.join(folder.path, "alerts");
  await writeFile(alerts, stored);
  const [sent, errors] = [[], []];
  const run = async (_, { stdin }) => {
    const { key, state, event } = JSON.parse(stdin);
    if (!event) sent.push([key, state]);
    return { code: event ? 1 : 0 };
  };
  const deps = { clock: { ...clock, now: () => Date.UTC(2026, 0, 2) }, run };
  const context = { deps, folder: { alerts }, spec: { name: "shop", watch: { notify: { command: "tell" } } } };
  const outbox = new Outbox(
    "ann",
    new Reporter(clock, ({ kind, message }) => kind === "error" && errors.push(message)),
  );
  await outbox.noteOwn(context, { conditions: new Map(), lasts: () => false }, news);
  await outbox.deliver(context, undefined, signal);
  return { sent: sent.join(" "), errors, stored: await readFile(alerts, "utf8") };
}

const outage = { key: "outage", state: "begins", condition: "no answer" };

it("delivers and resolves the alerts of a file without a version, and gives it one", async () => {
  const { sent, stored } = await roundWith(unversioned);
  expect([sent, JSON.parse(stored).version]).toEqual(["blind,begins blind,ends", 1]);
});

it("leaves a file in a newer format alone, says so, and still alerts", async () => {
  const stored = JSON.stringify({ ...JSON.parse(unversioned), version: 2 });
  expect(await roundWith(stored, [outage])).toEqual({
    sent: "outage,begins",
    errors: [expect.stringContaining("format 2")],
    stored,
  });
});

it("goes on after a one-off event that the receiver does not know", async () => {
  const added = { key: "extra node4", state: "ends", event: "added", condition: "node4 was added" };
  expect((await roundWith("", [added, outage])).sent).toBe("outage,begins");
});
