import { expect, it, vi } from "vitest";
import { belt, fakeCluster, libraryOf } from "./fakes.ts";

it.each([
  ["", undefined, "shop matches"],
  [" --service web --service db", ["web", "db"], "shop (only web, db) matches"],
])("belt stack diff%s says what it has compared", async (flags, services, text) => {
  const diff = vi.fn(async (_) => ({ stack: "shop", warnings: [], services: [], creates: [] }));
  const library = libraryOf(fakeCluster({ stacks: { diff } }));
  const { stderr } = await belt(`stack diff -c stack.yml shop${flags}`.split(" "), { library });
  expect(diff.mock.calls[0][0].services).toEqual(services);
  expect(stderr).toContain(text);
});

it.each([
  ["scale web", "is not of the form SERVICE=REPLICAS"],
  ["scale web=-1", "is not of the form SERVICE=REPLICAS"],
  ["scale web=1 web=2", "web is named twice"],
  ["ls", "belt docker service ls"],
])("belt service %s is refused with a way out", async (words, text) => {
  expect(await belt(["service", ...words.split(" ")])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(text),
  });
});
