import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { newCluster, providersHere } from "../../src/api/clusters.ts";
import { testDependencies } from "../support/dependencies.ts";
import { temporaryFolder } from "../support/temporary.ts";

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
beforeEach(async () => {
  folder = await temporaryFolder();
});
afterEach(async () => {
  await folder[Symbol.asyncDispose]();
});

const make = (provider: string, env: Readonly<Record<string, string>> = {}) =>
  newCluster(
    { path: path.join(folder.path, ".belt") },
    { name: "shop", provider },
    testDependencies(folder.path, { env }),
  );

describe("a cluster that is made by hand", () => {
  it("has a file of its own, without machines", async () => {
    const { file } = await make("local");
    expect(await readFile(file, "utf8")).toBe("version: 1\nname: shop\nprovider: local\ngroups: {}\n");
  });

  it("lets in those who are said to operate it, where its machines face the internet", async () => {
    const { file } = await make("digitalocean", { OPERATORS: "203.0.113.7/32, 198.51.100.0/24" });
    expect(await readFile(file, "utf8")).toContain(
      "firewall:\n  operators:\n    - 203.0.113.7/32\n    - 198.51.100.0/24\n",
    );
  });

  it("is not made there while nobody is said to", async () => {
    await expect(make("digitalocean")).rejects.toMatchObject({
      code: "usage.invalid",
      hint: "Set OPERATORS to your own address: export OPERATORS=203.0.113.7/32",
    });
  });

  it("is not made with what is no network, and nothing is written", async () => {
    await expect(make("digitalocean", { OPERATORS: "everybody" })).rejects.toMatchObject({
      code: "usage.invalid",
      message: expect.stringContaining('"everybody"'),
    });
    await expect(readFile(path.join(folder.path, ".belt/shop/cluster.yml"))).rejects.toMatchObject({ code: "ENOENT" });
  });
});

it("the providers in sight are those of all clusters here and of the file here, unless it cannot be read", async () => {
  const here = async () =>
    [...(await providersHere({ path: path.join(folder.path, ".belt") }, testDependencies(folder.path)))].sort();
  expect(await here()).toEqual([]);
  await make("digitalocean", { OPERATORS: "203.0.113.7/32" });
  expect(await here()).toEqual(["digitalocean"]);
  const write = (text: string) => writeFile(path.join(folder.path, "cluster.yml"), `version: 1\nname: own\n${text}`);
  await write("provider: ssh\ngroups: { managers: { role: manager, hosts: { mg1: { address: 203.0.113.11 } } } }\n");
  expect(await here()).toEqual(["digitalocean", "ssh"]);
  await write("groups: 7\n");
  expect(await here()).toEqual(["digitalocean"]);
});
