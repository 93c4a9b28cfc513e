import { availableParallelism } from "node:os";
import path from "node:path";
import { defineConfig } from "vitest/config";
import { LeftOutReporter } from "./test/support/left-out.ts";
import { MixedOrder } from "./test/support/mixed-order.ts";
import { reasonToLeaveOut, thisHost } from "./test/support/needs.ts";
import { filesOf, projects, type TestFiles } from "./test/support/projects.ts";

const minute = 60_000;
const images = "test/support/images.ts";
const built = "test/support/built.ts";
const runner = "test/support/until-runner.ts";
const tools = "test/support/tools.ts";

/** What is set up before all tests of a project, and how long one test and one hook of it may take, in milliseconds. */
const settings: Readonly<
  Record<TestFiles["name"], readonly [setup: string[], testTimeout: number, hookTimeout: number]>
> = {
  // Time is virtual there: these only end what hangs, on a host that is busy with other things too.
  pure: [[], minute, minute],
  clouds: [[], minute, minute],
  slow: [[built], 10 * minute, 5 * minute],
  root: [[tools], minute, minute],
  browser: [[], minute, minute],
  sweeps: [[], 10 * minute, minute],
  machines: [[tools, images, built], 15 * minute, 15 * minute],
  long: [[tools, images, built], 15 * minute, 15 * minute],
  // Processors are emulated there, and slow: commands have deadlines of their own.
  vm: [[], 30 * minute, 120 * minute],
};

/** Files that have no turn in this run (`test/support/run-long.ts`). */
const without = (process.env["BELT_TEST_WITHOUT"] ?? "").split(",").filter(Boolean);

const host = thisHost();
const described = projects.map((project) => ({
  project,
  reason: project.need && reasonToLeaveOut(project.need, host),
}));

/** One project per need; all of them share the workers. `long` runs after the others, and `vm` one file at a time. */
export default defineConfig({
  test: {
    reporters: [
      "default",
      new LeftOutReporter(
        described.flatMap(({ project, reason }) =>
          reason === undefined ? [] : [{ project: project.name, files: filesOf(project).length, reason }],
        ),
      ),
    ],
    sequence: { sequencer: MixedOrder },
    // Tests of real machines and processes mostly wait.
    maxWorkers: availableParallelism() + 1,
    // What tests start is this same program again and again.
    env: { NODE_COMPILE_CACHE: path.resolve(import.meta.dirname, "node_modules/.cache/beltkit-tests") },
    projects: described.map(({ project, reason }) => {
      const [globalSetup, testTimeout, hookTimeout] = settings[project.name];
      // What a test waits for may take its time on a busy host, but must leave some for telling that it did not come.
      const patience = Math.min(0.9 * testTimeout, 5 * minute);
      return {
        extends: true,
        test: {
          ...{ name: project.name, testTimeout, hookTimeout },
          ...{ expect: { poll: { timeout: patience } }, env: { BELT_TEST_PATIENCE: String(patience) } },
          ...(reason === undefined
            ? { include: [...project.include], exclude: [...project.exclude, ...without], globalSetup }
            : { include: [] }),
          // Modules keep no state, and loading them anew for each file takes longer than the tests.
          isolate: project.name !== "pure" && project.name !== "clouds",
          // Long tests mostly wait for their machines, but a third swarm beside two would slow all of them down.
          ...(project.name === "long" ? { maxWorkers: 2, sequence: { groupOrder: 1 }, runner } : {}),
          ...(project.name === "vm" ? { fileParallelism: false } : {}),
          disableConsoleIntercept: project.name === "vm",
        },
      };
    }),
  },
});
