import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

it("belt image rm deletes an image's files, but not while another image is built on it", async () => {
  await using root = await temporaryFolder();
  const at = (...names: readonly string[]) => path.join(root.path, "images", ...names);
  for (const image of [{ name: "debian-13" }, { name: "debian-13-docker", base: "debian-13" }]) {
    mkdirSync(at(image.name, "root"), { recursive: true });
    const record = { version: 1, ...image, bytes: 1, createdAt: "2026-01-01T00:00:00.000Z" };
    writeFileSync(at(image.name, "image.json"), JSON.stringify(record));
  }
  const env = { BELT_LOCAL_ROOT: root.path };
  const remove = (name: string) =>
    startBelt(root.path, ["image", "rm", name, "--provider", "local", "--yes"], { env }).ended;

  expect(await remove("debian-13")).toMatchObject({ code: 4, stderr: expect.stringContaining("in use by the image") });
  expect(await remove("debian-13-docker")).toMatchObject({ code: 0 });
  expect(readdirSync(at()).filter((name) => existsSync(at(name, "root")))).toEqual(["debian-13"]);
});
