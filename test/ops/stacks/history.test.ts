import { expect, it } from "vitest";
import { imagesText } from "../../../src/cli/commands/stacks/history.ts";
import { historyOf, imageChanges } from "../../../src/ops/stacks/history.ts";
import { packed } from "../../../src/swarm/stacks/revisions.ts";
import { imageLabel } from "../../../src/swarm/stacks/spec.ts";

const aSpec = (name: string, Image: string, named = Image) => ({
  Name: `shop_${name}`,
  Labels: { [imageLabel]: named },
  TaskTemplate: { ContainerSpec: { Image, Env: ["PASSWORD=hush"] } },
});
/** As earlier releases stored it: without its changes. */
const aRevision = (number: number, services: object[], rest = {}) => ({
  stack: "shop",
  number,
  state: "good",
  by: "anna on laptop",
  at: "2026-03-02T09:14:07.000Z",
  config: { labels: {}, data: packed({ salt: "", networks: [], services }) },
  ...rest,
});
const texts = (revisions) => historyOf(revisions).map((one) => imagesText("shop", one));

it("compares the revisions of earlier releases, and shows nothing but their images", () => {
  const revisions = [
    aRevision(3, [aSpec("web", "web:2"), aSpec("worker", "web:2")]),
    aRevision(2, [aSpec("web", "web:1"), aSpec("worker", "web:1"), aSpec("db", "db:1")]),
    aRevision(1, [aSpec("web", "web:1"), aSpec("worker", "web:1")]),
  ];
  expect(historyOf(revisions)[1].changes).toEqual([{ service: "shop_db", from: null, to: "db:1" }]);
  expect(JSON.stringify(historyOf(revisions))).not.toContain("hush");
  expect(texts(revisions)).toEqual([
    "db: db:1 (removed); web, worker: web:1 → web:2",
    "db: db:1 (new)",
    "web, worker: web:1 (new)",
  ]);
});

it("claims no change after a gap, for what was found running, or for a revision that cannot be read", () => {
  const revisions = [
    aRevision(5, [], { config: { labels: { "belt.format": "2" }, data: Buffer.alloc(0) } }),
    aRevision(4, [], { config: { labels: {}, data: Buffer.from("damaged") } }),
    aRevision(3, [aSpec("web", "web:3")]),
    aRevision(1, [aSpec("web", "web:1")], { by: "" }),
  ];
  expect(historyOf(revisions).filter((one) => "changes" in one)).toEqual([]);
  expect(texts(revisions)).toEqual(["(unreadable)", "(unreadable)", "(all) web: web:3", "(all) web: web:1"]);
});

const pinned = (tag: string, digit: string) => aSpec("web", `web${tag}@sha256:${digit.repeat(64)}`, `web${tag}`);
const pushed = (name: string, digit: string) => aSpec("web", `localhost:1/web:${digit.repeat(16)}`, name);

it.each([
  ["web:1 → web:2", pinned(":1", "a"), pinned(":2", "b")],
  ["web:1@sha256:aaaaaaaaaaaa → web:1@sha256:bbbbbbbbbbbb", pinned(":1", "a"), pinned(":1", "b")],
  ["web@sha256:aaaaaaaaaaaa → web:2", pinned("", "a"), pinned(":2", "b")],
  ["web:1 → web:2", pushed("web:1", "a"), pushed("web:2", "b")],
  ["web:1@pushed:aaaaaaaaaaaa → web:1@pushed:bbbbbbbbbbbb", pushed("web:1", "a"), pushed("web:1", "b")],
  ["web:1 → localhost:1/web:bbbbbbbbbbbbbbbb", pushed("web:1", "a"), pushed("other:1", "b")],
])("shows %s", (text, from, to) => {
  expect(imagesText("shop", { changes: imageChanges([from], [to]) })).toBe(`web: ${text}`);
});
