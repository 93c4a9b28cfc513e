import { expect, it } from "vitest";
import { belt } from "./fakes.ts";

it("belt image rm counts only the images that were there", async () => {
  const listed = [
    { name: "debian-12", state: "missing" },
    { name: "debian-13", state: "ready" },
  ];
  const store = { list: async () => listed, remove: async () => {} };
  const openImages = async () => ({ store, [Symbol.asyncDispose]: async () => {} });
  const { stderr } = await belt(["image", "rm", "debian-12", "debian-13", "--yes"], { library: { openImages } });
  expect(stderr).toContain("There was no image debian-12 to remove.\nRemoved 1 image.\n");
});
