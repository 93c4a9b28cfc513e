import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Browser, openBrowser, type ShownPage } from "../support/browser.ts";
import { endingOf, openRig, program, type Rig, runShell } from "../support/rig.ts";
import { prepareShop, shopPassword, shopStack } from "../support/shop-stack.ts";
import { type RunningUi, startUi, textsOf } from "../support/ui.ts";

const groups = (workers) =>
  `groups:\n  managers: { role: manager, machines: "mg[1:3]" }\n  workers: { role: worker, machines: "${workers}" }\n`;
const markup = "<img src=x onerror=alert(1)>";
const deploy = "belt stack deploy -c shop.yml --resolve-image never shop";

let rig: Rig;
let folder: string;
let ui: RunningUi;
let browser: Browser;
let page: ShownPage;

beforeAll(async () => {
  rig = await openRig("shop", groups("node1"));
  expect(endingOf(await rig.up())).toBe("done");
  folder = path.dirname(path.dirname(rig.state));
  [ui, browser] = await Promise.all([startUi(program, folder), openBrowser()]);
  page = await browser.open(ui.url, { width: 1280, height: 640, scale: 1.5, scheme: "light" });
}, 300_000);

afterAll(async () => {
  await using _rig = rig;
  await using _ui = ui;
  await using _browser = browser;
}, 120_000);

const texts = (selector) => expect.poll(() => textsOf(page, selector), { timeout: 90_000 });
const go = (hash) => page.evaluate(`location.hash = "${hash}"`);

async function must(line) {
  const { code, output } = await runShell(folder, line);
  expect(code, output).toBe(0);
}

/** With BELT_TEST_PICTURES, each state is saved in that folder. */
async function picture(name) {
  const to = process.env["BELT_TEST_PICTURES"];
  if (to === undefined) return;
  await page.evaluate("new Promise((resolve) => setTimeout(resolve, 700))"); // tasks move for that long
  await writeFile(path.join(to, `${name}.png`), await page.picture());
}

test("a machine that is added later appears, and so does a deploy", async () => {
  await texts(".column h3").toEqual(["mg1", "mg2", "mg3", "node1"]);
  await rig.describe(groups("node[1:2]"));
  await must("belt up --yes");
  await texts(".column.good h3").toEqual(["mg1", "mg2", "mg3", "node1", "node2"]);
  await must(await prepareShop(folder, ["mg1", "mg2", "mg3", "node1", "node2"]));
  const deploying = must(deploy);
  await texts("[aria-label=Changes] code").toContain("belt stack deploy");
  await deploying;
  await texts(".task.good").toHaveLength(13);
  await texts(".verdict > p").toEqual(["!Running, with 1 warning"]);
  await texts(".notes li").toContainEqual(expect.stringContaining("does not back up the volumes of shop_db"));
  await texts("[aria-label=Changes] li").toEqual(["Nobody is changing the cluster."]);
}, 300_000);

test("tasks move during an update, and a backup is listed", async () => {
  await must("BELT_PASSPHRASE='a long passphrase' belt backup --yes");
  await texts("[aria-label=Backups] li").toContainEqual(expect.stringMatching(/^Swarm, /));
  await writeFile(path.join(folder, "shop.yml"), shopStack("2.4.1"));
  await page.evaluate(`{
    const { animate } = Element.prototype;
    window.moved = new Set();
    Element.prototype.animate = function (frames, timing) {
      if (frames.translate) moved.add(this.dataset.slot);
      return animate.call(this, frames, timing);
    };
  }`);
  const deploying = must(deploy);
  await texts(".task.good small").toContain("web:2.4.1");
  await picture("ui");
  await deploying;
  await texts(".task small").not.toContain("web:2.4.0");
  expect(await page.evaluate("[...moved]")).toContainEqual(expect.stringMatching(/^shop_web\./));
}, 300_000);

test("the logs of all replicas stream in color, and markup in a line or a label stays text", async () => {
  await go("#/service/shop_web");
  await texts("[aria-label='History of shop'] code").toContain("web:2.4.0 → web:2.4.1");
  await texts("[aria-label='History of shop'] .status").toEqual(["good", "good"]);
  await texts(".pane p > span").toContain(`ERROR no template for ${markup}`);
  await texts(".pane .ansi-fg").toContain("ERROR");
  const slots = async () => new Set((await textsOf(page, ".pane b")).map((source) => source[0])).size;
  await expect.poll(slots, { timeout: 90_000 }).toBe(4);
  const before = await textsOf(page, ".logs .count");
  await texts(".logs .count").not.toEqual(before);
  await page.look({ width: 1280, height: 800, scale: 1.5, scheme: "dark" });
  await picture("ui-service");
  await texts("main img").toEqual([]);
  await must(`belt swarm label node1 'note=${markup}'`);
  await go("#/machine/node1");
  await texts("dd code").toEqual([`note=${markup}`]);
  await texts("main img").toEqual([]);
  await picture("machine");
}, 300_000);

test("no environment reaches the page", async () => {
  const sent = await page.evaluate(`(async () => {
    const reply = await fetch("/api/panels", { headers: { authorization: "Bearer " + localStorage["belt.token"] } });
    let text = "";
    for await (const part of reply.body.pipeThrough(new TextDecoderStream()))
      if (new Set((text += part).match(/"panel":"\\w+"/g)).size === 6 && text.endsWith("\\n")) return text;
  })()`);
  expect(sent).toContain("shop_api");
  expect(sent).not.toContain(shopPassword);
}, 120_000);

test("a machine that loses power is off, with its fix, and the task that cannot move says why", async () => {
  await go("#/");
  await (await rig.machine("node1")).kill();
  await texts("[data-machine=node1] .status").toEqual(["off"]);
  await texts(".notes li").toContainEqual(expect.stringMatching(/node1 is .*belt /));
  await texts(".unplaced .task b").toEqual(["shop_db.1"]);
  await picture("off");
  await go("#/service/shop_db");
  await texts("td small").toContain("no node fits: no available node meets the constraint node.hostname == node1");
  await texts("dd code").toContain("shop_data → /data");
  await picture("pending");
}, 300_000);

test("without a quorum, each machine says what it runs", async () => {
  await go("#/");
  await page.look({ width: 1280, height: 640, scale: 1.5, scheme: "light" });
  for (const name of ["mg1", "mg2"]) await (await rig.machine(name)).kill();
  await texts(".verdict > p").toEqual(["!The swarm has no quorum"]);
  await texts(".says").toEqual(["It is a manager without a leader.", "It is a worker."]);
  await texts("[data-machine=mg3] .task b").toContain("shop_proxy");
  await texts("[data-machine=node2] .task b").toContainEqual(expect.stringMatching(/^shop_queue\.\d$/));
  await texts(".notes .command code").toContain("belt recover");
  await texts("[aria-label=Changes]:not(.stale) li").toEqual([expect.stringContaining("unknown without a manager")]);
  await texts("[aria-label=Backups]:not(.stale) li").toContainEqual(expect.stringMatching(/^Swarm, /));
  await picture("ui-no-quorum");
  expect(page.messages).toEqual([]);
}, 300_000);
