import { expect, it } from "vitest";
import { bakeImage } from "../../../src/core/machines/bake.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { testDependencies } from "../../support/dependencies.ts";

it("gives the provider's reason and advice when it refuses the machine to bake on", async () => {
  const error = new BeltError("provider.requirements", "the disk has 1 GiB free", { hint: "Free some space." });
  const provider = {
    list: async () => [],
    remove: async () => [],
    create: async () => [{ kind: "refused", name: "bake", error }],
  };
  const images = {
    list: async () => [{ name: "debian-13", state: "ready" }],
    exclusively: (_name, _signal, work) => work(),
  };
  const open = { provider, plugin: { options: { parse: (given) => given } } };
  const baking = bakeImage(
    { open, images, name: "debian-13-docker" },
    testDependencies("/"),
    new AbortController().signal,
  );
  await expect(baking).rejects.toMatchObject({
    code: "provider.refused",
    message: "cannot create a machine to bake the image debian-13-docker: the disk has 1 GiB free",
    hint: "Free some space.",
  });
});
