import assert from "node:assert/strict";
import { planned } from "../bench.ts";
import type { Case } from "../conformance-case.ts";

/** What must hold before anything is created. */
export const foundationCases: readonly Case[] = [
  {
    name: "has the plugin's name",
    run: async (bench) => assert.equal((await bench.provider()).name, bench.subject.plugin.name),
  },
  {
    name: "describes a request, always in the same words",
    run: async (bench) => {
      const { plugin } = bench.subject;
      const { options } = bench.request("a");
      const described = plugin.describe(options);
      for (const text of [described.image, described.region, described.defaultSize])
        assert.equal(typeof text, "string");
      assert.deepEqual(plugin.describe(options), described);
    },
  },
  {
    name: "finds no problems with a valid request",
    run: async (bench, signal) => {
      const problems = await (await bench.provider()).check(bench.spec(bench.clusterId, ["a", "b"]), signal);
      assert.deepEqual(problems, []);
    },
  },
  {
    name: "reports an unknown size before anything is created",
    skip: async ({ subject }) => (subject.unknownSize === undefined ? "it has no sizes" : undefined),
    run: async (bench, signal) => {
      const size = bench.subject.unknownSize ?? "";
      const requests = [{ ...planned(bench.request("a")), size }];
      const problems = await (await bench.provider()).check(bench.spec(bench.clusterId, ["a"], { requests }), signal);
      assert.ok(
        problems.some(({ message }) => message.includes(size)),
        `no problem names the size ${size}`,
      );
      for (const { message, hint } of problems) assert.notEqual(hint, "", `"${message}" has no hint`);
    },
  },
  {
    name: "lists nothing for an unknown cluster",
    run: async (bench, signal) => assert.deepEqual(await bench.list(signal, `${bench.clusterId}-other`), []),
  },
];
