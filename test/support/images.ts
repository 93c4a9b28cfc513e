import { openImages } from "../../src/core/machines/images.ts";
import { testDependencies } from "./dependencies.ts";
import { buildBaseFor } from "./other-engines.ts";

/** The images that tests stand on: one bare, and the default one with an engine in it. */
const needed = ["debian-13", "debian-13-docker"];

/** Makes sure, once before all tests of a project, that the images are on this host. Making them takes about a minute. */
export async function setup(): Promise<void> {
  const signal = new AbortController().signal;
  await using images = await openImages("local", testDependencies(process.cwd()));
  const problems = await images.check(signal);
  if (problems.length > 0)
    throw new Error(problems.map(({ message, hint }) => `These tests need more: ${message}. ${hint}`).join("\n"));
  const bake = (image: string): Promise<unknown> => images.bake(image, (line) => console.error(line), signal);
  const { BELT_TEST_ENGINE: engine, BELT_TEST_ENGINE_PACKAGES: packages, BELT_LOCAL_ROOT: root } = process.env;
  if (engine !== undefined && root !== undefined) await buildBaseFor({ engine, packages }, root, bake);
  for (const image of needed) await bake(image);
}
