import { readFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { BeltError } from "../../src/util/errors.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { openShop } from "../support/world/shop.ts";

convertInRealTime();

const continuationIn = (output: string) => /^then: belt (.*)$/m.exec(output)?.[1] ?? output;

it("continues a failed change of labels with those labels", async () => {
  await using shop = await openShop();
  await shop.must("swarm label node2 disk=ssd");
  await shop.must("swarm leave node1 --yes");
  const { output } = await shop.run("swarm label node1 node2 rack=b disk-");
  await shop.must("up --yes");
  await shop.must(continuationIn(output).replaceAll("'", ""));
  for (const name of ["node1", "node2"]) {
    const inspected = await shop.run(`inspect ${name} --json`);
    expect(inspected.output).toMatch(/"rack": ?"b"/);
    expect(inspected.output).not.toContain('"ssd"');
  }
});

it.each(["", " --bare", " --bare --no-wait", " --no-file"])(
  "continues a failed create%s in the same way",
  async (flags) => {
    await using shop = await openShop();
    const line = `create 1gb extra1${flags}`;
    const watch = (moment, call) => {
      if (moment === "before" && /create.*extra1/.test(call))
        throw new BeltError("provider.quota", "no machine is left");
    };
    const { output } = await shop.run(line, { watch });
    expect(continuationIn(output)).toBe(line);
    await shop.must(line);
    const file = await readFile(path.join(shop.path, "cluster.yml"), "utf8");
    expect(file.includes("extra1")).toBe(flags !== " --no-file");
  },
);
