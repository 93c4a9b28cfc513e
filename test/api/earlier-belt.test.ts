import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { providers } from "../../src/providers/registry.ts";
import { FakeClock } from "../support/clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";

const operators = { OPERATORS: "203.0.113.7/32" };
const token = "dop_v1_0123456789abcdef";

/** Runs belt in a folder with these files of an earlier belt, or of none. */
async function withFiles(files: Readonly<Record<string, string>>) {
  const folder = await temporaryFolder();
  for (const [name, text] of Object.entries({ ".belt/none": "", ...files })) {
    const file = path.join(folder.path, name);
    await mkdir(path.dirname(file), { recursive: true });
    await writeFile(file, text);
  }
  const belt = (line: string, env: Readonly<Record<string, string>> = {}) =>
    runInProcess(folder.path, line.split(" "), { clock: new FakeClock(), providers, env: { ...operators, ...env } });
  return {
    belt,
    read: (name: string) => readFile(path.join(folder.path, name), "utf8"),
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

it.each(["config.yaml", "config.yml"])(
  "a cluster of an earlier belt is used by its %s, and told what has no meaning",
  async (name) => {
    await using old = await withFiles({
      [`.belt/shop/${name}`]: `digitalocean:\n  region: sgp1\n  size: 512mb\n  ssh_key_fingerprint: 12345\n  access_token: ${token}\n`,
      ".belt/active": "cluster: shop\n",
    });
    expect((await old.belt("cluster config")).output).toContain("digitalocean: { region: sgp1 }");
    const { output } = await old.belt("plan");
    expect(output).toContain("The access token was not copied: set DIGITALOCEAN_ACCESS_TOKEN in the environment.");
    expect(output).toContain("The SSH key 12345 is not used");
    expect(output).toContain("These settings are no longer supported, and were ignored: size.");
    expect(output).not.toContain(token);
  },
);

it("a new cluster takes settings as an earlier belt did, before all others, and no credential", async () => {
  await using old = await withFiles({ ".belt.yaml": "digitalocean:\n  region: nyc3\n  image: docker\n" });
  const words = "cluster new shop --driver digitalocean --define";
  const refused = await old.belt(`${words} access-token=${token}`);
  expect(refused).toMatchObject({ code: 2, output: expect.stringContaining("such as DIGITALOCEAN_ACCESS_TOKEN") });
  expect(refused.output).not.toContain(token);
  expect(await old.belt(`${words} regoin=ams3`)).toMatchObject({ code: 2 });
  const made = await old.belt(`${words} region=ams3 --define engine.version=29`, { DIGITALOCEAN_REGION: "sgp1" });
  expect(made).toMatchObject({ code: 0 });
  const file = await old.read(".belt/shop/cluster.yml");
  expect(file).toContain("digitalocean: { region: ams3, image: docker }");
  expect(file).toMatch(/engine:\s+version: "?29"?/);
});

it.each([".belt.yaml", ".belt.yml"])(
  "a new cluster has the settings of %s, variables first, and is told what has no meaning",
  async (name) => {
    await using old = await withFiles({ [name]: "digitalocean:\n  region: nyc3\n  image: docker\n  size: 512mb\n" });
    const made = await old.belt("cluster new --driver digitalocean shop", { DIGITALOCEAN_REGION: "sgp1" });
    expect(made).toMatchObject({
      code: 0,
      output: expect.stringContaining("These settings are no longer supported, and were ignored: size."),
    });
    expect(await old.read(".belt/shop/cluster.yml")).toContain("digitalocean: { region: sgp1, image: docker }");
  },
);
