import { readFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { openBrowser, type ShownPage } from "../test/support/browser.ts";
import { busyboxTar } from "../test/support/busybox-image.ts";
import { shows, startUi, textsOf } from "../test/support/ui.ts";
import { current } from "./support/builds.ts";
import { type Bench, localFile, openBench } from "./support/cluster.ts";
import { openFleet } from "./support/fleet.ts";
import { measure, median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report, Row } from "./support/report.ts";

const rounds = 7;
const image = "localhost:1/busybox";
const look = { width: 1440, scheme: "light" } as const;

/** An hour of logs at a hundred lines a second, which are written in steps, as fast as they are taken. */
const hour = { steps: 6, lines: 60_000 };

const large = { machines: 1000, tasks: 10_000, deploys: 15 };

/** The time to the first picture, in turns with `belt status`; then the memory of a tab that shows logs. */
export async function* benchUi(): AsyncIterable<Report> {
  await using bench = await openBench();
  await bench.write("cluster.yml", localFile({ managers: 1, workers: 2 }));
  await bench.belt("up", "--yes");
  const load = `"$@" ssh node2 --sudo -- docker import - ${image} < ${await busyboxTar(bench.folder)}`;
  await measure(["sh", "-c", load, "sh", ...bench.build.argv], bench.folder);
  const options = ["--name=web", "--quiet", "--no-resolve-image", "--constraint=node.hostname==node2"];
  await bench.belt("docker", "service", "create", ...options, image, "/bin/busybox", "sleep", "1d");
  await using browser = await openBrowser();
  const page = await browser.open("about:blank", look);
  yield await timeFirstPicture(bench, page);
  yield await weighLogs(bench, page);
}

/** Goes to an address, and waits until a frame with the element is painted. */
async function visit(page: ShownPage, url: string, selector: string): Promise<void> {
  await page.send("Page.navigate", { url });
  await shows(page, selector);
  await page.evaluate("new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))");
}

async function timeFirstPicture(bench: Bench, page: ShownPage): Promise<Report> {
  const busyBeforePercent = await untilQuiet(10_000);
  const [pictures, statuses]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    statuses.push((await bench.belt("status")).wallMs);
    const from = performance.now();
    await using ui = await startUi(bench.build.argv, bench.folder);
    await visit(page, ui.url, ".task");
    pictures.push(performance.now() - from);
    await page.send("Page.navigate", { url: "about:blank" });
  }
  const rowOf = (what: string, times: readonly number[]): Row => ({
    what,
    wallMs: median(times),
    ratio: median(times) / median(statuses),
  });
  return {
    version: 1,
    benchmark: "ui",
    busyBeforePercent,
    columns: [
      { key: "what", heading: "UNTIL", unit: "text" },
      { key: "wallMs", heading: "WALL", unit: "ms" },
      { key: "ratio", heading: "TO PEER", unit: "ratio" },
    ],
    rows: [rowOf("belt ui has painted the tasks", pictures), rowOf("belt status has ended", statuses)],
  };
}

async function weighLogs(bench: Bench, page: ShownPage): Promise<Report> {
  const busyBeforePercent = await untilQuiet(0);
  await using ui = await startUi(bench.build.argv, bench.folder);
  await visit(page, ui.url, ".task");
  await page.evaluate("location.hash = '#/service/web'");
  const rows: Row[] = [];
  for (let step = 1; step <= hour.steps; step += 1) {
    const lines = `/bin/busybox seq ${hour.lines} | /bin/busybox sed "s/.*/$(printf '\\033[32mINFO\\033[0m %080d') &/"`;
    await bench.belt("exec", "web", "--", "/bin/sh", "-c", `{ ${lines}; echo end ${step}; } >/proc/1/fd/1`);
    while ((await textsOf(page, ".pane p:last-child > span"))[0] !== `end ${step}`) await delay(100);
    await page.send("HeapProfiler.collectGarbage");
    const [{ usedSize }, { nodes }] = [
      await page.send("Runtime.getHeapUsage"),
      await page.send("Memory.getDOMCounters"),
    ];
    rows.push({ lines: step * hour.lines, heapMiB: Number(usedSize) / 2 ** 20, nodes: Number(nodes) });
  }
  const columns = [
    { key: "lines", heading: "LINES SO FAR", unit: "text" },
    { key: "heapMiB", heading: "HEAP OF THE TAB", unit: "MiB" },
    { key: "nodes", heading: "DOM NODES", unit: "text" },
  ] as const;
  return { version: 1, benchmark: "ui-logs", busyBeforePercent, columns, rows };
}

/** The page on a simulated fleet, whose tasks are all replaced again and again while somebody types a filter. */
export async function* benchLargeUi(): AsyncIterable<Report> {
  await using fleet = await openFleet(large.machines);
  await fleet.belt("up", "--yes");
  await fleet.deploy(large.tasks);
  await using browser = await openBrowser(fleet.enter);
  const page = await browser.open("about:blank", look);
  const busyBeforePercent = await untilQuiet(10_000);
  const status = await fleet.belt("status");
  const from = performance.now();
  await using ui = await startUi([...fleet.enter, ...current.argv], fleet.folder, fleet.env);
  await visit(page, ui.url, ".task");
  const firstMs = performance.now() - from;
  const keys: number[] = [];
  for (let deploy = 1; deploy <= large.deploys; deploy += 1) {
    const tasks = large.tasks + deploy;
    await fleet.deploy(tasks);
    do keys.push(...(await typeFilter(page)));
    while ((await textsOf(page, ".numbers b")).at(-1) !== tasks.toLocaleString("en"));
  }
  const peakKiB = Number(/^VmHWM:\s+(\d+)/m.exec(await readFile(`/proc/${ui.pid}/status`, "utf8"))?.[1]);
  yield {
    version: 1,
    benchmark: "ui-large",
    busyBeforePercent,
    columns: [
      { key: "what", heading: `${large.machines} NODES, ${large.tasks} TASKS`, unit: "text" },
      { key: "wallMs", heading: "WALL", unit: "ms" },
      { key: "peakMiB", heading: "PEAK MEMORY", unit: "MiB" },
    ],
    rows: [
      { what: "belt ui has painted the tasks", wallMs: firstMs, peakMiB: peakKiB / 1024 },
      { what: "belt status has ended", wallMs: status.wallMs, peakMiB: status.peakMiB },
      { what: `from a key to its frame, median of ${keys.length}`, wallMs: median(keys) },
      { what: "the slowest key", wallMs: Math.max(...keys) },
    ],
  };
}

/** Types a filter and clears it. Resolves with the time from each key to the next frame, in milliseconds. */
async function typeFilter(page: ShownPage): Promise<readonly number[]> {
  const times: number[] = [];
  for (const query of ["n", "no", "node", "node1", "node12", ""]) {
    const from = performance.now();
    await page.evaluate(`new Promise((resolve) => {
      Object.assign(document.querySelector("input"), { value: "${query}" }).dispatchEvent(new Event("input"));
      requestAnimationFrame(() => setTimeout(resolve));
    })`);
    times.push(performance.now() - from);
    await delay(150);
  }
  return times;
}
