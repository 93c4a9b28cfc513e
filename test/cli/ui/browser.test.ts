import { once } from "node:events";
import { createServer } from "node:http";
import { expect, test } from "vitest";
import { openBrowser, tooWide } from "../../support/browser.ts";
import { groupsOf, openInWorld } from "../../support/in-world.ts";
import { textsOf } from "../../support/ui.ts";
import { fakeCluster } from "../fakes.ts";
import { uiOn } from "./in-process.ts";

const markup = "<img src=x onerror=alert(1)>";
const look = { width: 1280, scheme: "light" } as const;

/** The simulated engines keep no logs. */
function withLogs(cluster) {
  async function* logs(_names, _options, signal) {
    const line = (text) => ({ time: "2026-01-01T00:00:00.000000000Z", task: "web.1", node: "node1", text });
    yield [line(`\u001b[31mno\u001b[0m ${markup}`), line("fine")];
    await once(signal, "abort");
  }
  return { ...cluster, tasks: { ...cluster.tasks, logs }, reopen: async () => withLogs(await cluster.reopen()) };
}

test("the page follows a simulated swarm until its quorum is lost, and shows it to nobody else", async () => {
  await using world = await openInWorld(groupsOf("mg[1:3]", "node[1:2]"));
  await world.up();
  const on = (...machines) => machines.map((machine) => ({ on: machine, service: "web", labels: { auth: "hunter2" } }));
  world.change(() => ({ tasks: on("node1", "node2") }));
  await using browser = await openBrowser();
  await world.with(async (cluster) => {
    const { signal } = new AbortController();
    await cluster.nodes.change(["node1"], { change: { kind: "label", set: { note: markup }, drop: [] } }, signal);
    await using ui = await uiOn(withLogs(cluster));
    const page = await browser.open(ui.url, look);
    const texts = (selector, of = page) => expect.poll(() => textsOf(of, selector), { timeout: 60_000 });

    await texts(".verdict > p").toEqual(["✓All is well"]);
    await texts(".column h3").toEqual(["mg1", "mg2", "mg3", "node1", "node2"]);
    await texts(".leader").toHaveLength(1);
    await texts("[data-machine=node2] .task b").toEqual(["web.2"]);
    expect(await page.evaluate("location.hash")).toBe("#/");
    await page.look({ width: 380, scheme: "dark" });
    expect(await page.evaluate(tooWide)).toBe(0);
    await page.look(look);

    // With the keyboard alone: filter, go to a task, open its service, search its logs, and return.
    for (const key of "/node1") await page.press(key);
    await texts(".column h3").toEqual(["node1"]);
    expect(await page.evaluate("location.hash")).toBe("#/?q=node1");
    await page.evaluate("document.querySelector('.column a').focus()");
    for (const key of ["ArrowDown", "Enter"]) await page.press(key);
    await texts(".pane p > span").toEqual([`no ${markup}`, "fine"]);
    await texts(".pane .ansi-fg").toEqual(["no"]);
    for (const key of "/FIN") await page.press(key);
    await texts(".pane p > span").toEqual(["fine"]);
    await texts(".pane mark").toEqual(["fin"]);

    const { origin } = new URL(ui.url);
    const tab = await browser.open(`${origin}/#/machine/node1`, look);
    await texts("dd code", tab).toEqual([`note=${markup}`]);
    await texts("main img", tab).toEqual([]);
    await tab.press("Escape");

    // Another origin knows the token, and still gets nothing.
    const token = await page.evaluate("localStorage['belt.token']");
    await using other = createServer((_, response) => response.setHeader("connection", "close").end("<!doctype html>"));
    await once(other.listen(0, "127.0.0.1"), "listening");
    const stranger = await browser.open(`http://127.0.0.1:${other.address().port}`, look);
    const ask = `fetch("${origin}/api/panels", { headers: { authorization: "Bearer ${token}" } }).then((one) => one.status, () => "refused")`;
    expect([await stranger.evaluate(ask), await tab.evaluate(ask)]).toEqual(["refused", 200]);
    other.closeAllConnections();

    const stop = (...names) =>
      world.change(({ machines }) => {
        const stopped = (one) => ({ ...one, machine: { ...one.machine, state: { kind: "stopped" } } });
        const off = names.map((name) => [name, stopped(machines[name])]);
        return { machines: { ...machines, ...Object.fromEntries(off) } };
      });
    stop("mg1", "mg2");
    await world.wait(60_000);
    await texts(".verdict > p", tab).toEqual(["!The swarm has no quorum"]);
    await texts(".notes .command code", tab).toContain("belt --cluster shop recover");
    await texts(".column .status", tab).toEqual(["off", "off", "answers", "answers", "answers"]);
    await texts(".says", tab).toContain("It is a manager without a leader.");
    expect([...page.messages, ...tab.messages]).toEqual([]);

    expect(await ui.stop()).toBe(130);
    await texts(".banner", tab).toEqual([expect.stringContaining("belt ui does not answer")]);
    await texts(".machines.stale .age", tab).toEqual([expect.stringMatching(/^stale · /)]);
    await texts(".verdict > p", tab).toEqual(["?The swarm's state is unknown"]);
  });
}, 180_000);

test("many machines become a grid with the faults on top, beside a rollout, a watcher's decisions and a balancer", async () => {
  const amount = { all: 4, reserved: 1 };
  const node = { status: "ready", availability: "active", labels: {}, cpus: amount, memoryBytes: amount };
  const machines = Array.from({ length: 60 }, (_, index) => ({
    name: `node${index + 1}`,
    role: "worker",
    state: index === 41 ? "stopped" : "running",
    node,
  }));
  const [seen, at] = [{ machines: [], nodes: [] }, new Date().toISOString()];
  const rollout = {
    command: "belt upgrade engine",
    state: "paused",
    by: "ops on ci",
    startedAt: at,
    next: "belt rollout resume",
  };
  const watch = {
    watchers: ["root on mg1"],
    alerts: ["node42 is stopped"],
    decisions: [{ id: "1", machine: "node42", action: "start", reason: "node42 is stopped" }],
  };
  const target = (name, status) => ({ name, state: "in", health: [{ port: 80, status }] });
  const cluster = fakeCluster({
    balancer: async () => ({
      kind: "found",
      addresses: ["203.0.113.10"],
      ports: [{ port: 80, to: 8080 }],
      targets: [target("node1", "healthy"), target("node42", "unhealthy")],
    }),
    overview: {
      list: async () => ({ listed: seen, everyMs: 60_000 }),
      map: async () => ({ observed: seen, map: { source: "swarm", machines, services: [], tasks: [] } }),
      activity: async () => ({
        isComplete: true,
        rollout: { ...rollout, done: ["node1"], underWay: [], failed: [], left: ["node2", "node3"] },
        watch: { ...watch },
      }),
      revisions: async () => ({}),
      backups: () => Promise.reject(new Error("the bucket does not answer")),
    },
  });
  await using ui = await uiOn(cluster);
  await using browser = await openBrowser();
  const page = await browser.open(ui.url, look);
  const texts = (selector) => expect.poll(() => textsOf(page, selector), { timeout: 60_000 });
  await texts(".grid a").toHaveLength(60);
  await texts("tbody tr:first-child :is(a, .status)").toEqual(["node42", "off"]);
  await texts("[aria-label=Changes] .command code").toEqual(["belt --cluster shop rollout resume"]);
  await texts("[aria-label=Balancer] li").toEqual(["203.0.113.1080 → 8080", "node42unhealthy", "node1healthy"]);
  await texts("[aria-label=Backups].stale .why-stale").toEqual(["Cannot be read now: the bucket does not answer"]);
  await texts("[aria-label=Watcher] li").toContain("start node42opennode42 is stopped");
  watch.decisions = [];
  await texts("[aria-label=Watcher] li").toContainEqual(expect.stringMatching(/^start node42\d+ s ago/));
  expect(page.messages).toEqual([]);

  await page.evaluate("localStorage.clear(); location.reload()");
  await texts("h1").toEqual(["This browser needs a new link"]);
}, 180_000);
