import { expect, test } from "vitest";
import { manyMachines } from "../../support/many-machines.ts";

const never = new AbortController().signal;
const noble = "https://download.docker.com/linux/ubuntu/dists/noble/pool/stable/amd64/";
const page = ["28.5.2", "29.1.3"]
  .map((version) => `<a href="docker-ce_${version}-1~ubuntu.24.04~noble_amd64.deb">docker-ce</a>`)
  .join("\n");

test.each<readonly [string, string, string, readonly string[]]>([
  ["has", "29.1", "ubuntu-24.04", []],
  ["lacks", "27.1", "ubuntu-24-04-x64", ["Docker's repository has no engine 27.1 for ubuntu 24.04"]],
  ["cannot be asked about", "27.1", "debian-13", []],
  ["is not asked about", "27.1", "our-own", []],
])("an engine that Docker's repository %s: %s for %s", async (_, version, image, messages) => {
  const asked: string[] = [];
  await using all = await manyMachines({
    limits: `engine: { version: "${version}" }\n`,
    groups: `a: { role: none, machines: "node[1:2]" }`,
    readPage: async (url) => {
      asked.push(url);
      return url === noble ? page : undefined;
    },
  });
  all.provider.image = image;
  await using cluster = await all.open();
  expect((await cluster.check(never)).map(({ message }) => message)).toEqual(messages);
  expect(asked).toHaveLength(image === "our-own" ? 0 : 1);
});
