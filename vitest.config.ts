import { availableParallelism } from "node:os";
import path from "node:path";
import { defineConfig } from "vitest/config";
import { reasonToLeaveOut, thisHost } from "./test/support/needs.ts";
import { filesOf, type Project, type ProjectName, projects } from "./test/support/projects.ts";
import { Summary } from "./test/support/summary.ts";

const minute = 60_000;
const built = "test/support/built.ts";
const tools = "test/support/tools.ts";
const images = "test/support/images.ts";
const fence = "test/support/fence.ts";

/** Phases run one after another: a Raft cluster that waits for a processor elects leaders that no test expects. */
const phases = {
  computing: { groupOrder: 1, maxWorkers: availableParallelism() },
  // Two cores carry about eight machines.
  twoSwarms: { groupOrder: 2, maxWorkers: 2 },
  oneSwarm: { groupOrder: 3, maxWorkers: 1 },
};

interface Settings {
  readonly phase: keyof typeof phases;
  readonly globalSetup: string[];
  /** How long a test or a hook may take. It only ends what hangs. */
  readonly timeoutMs: number;
  /** Whether its files share the modules that they load, which takes longer than their tests. */
  readonly sharesModules?: boolean;
}

const onMachines = { globalSetup: [tools, built, images, fence], timeoutMs: 15 * minute };

const settings: Readonly<Record<ProjectName, Settings>> = {
  "gate:quick": { phase: "computing", globalSetup: [], timeoutMs: minute, sharesModules: true },
  "gate:commands": { phase: "computing", globalSetup: [tools, built], timeoutMs: 2 * minute, sharesModules: true },
  "gate:clouds": { phase: "computing", globalSetup: [], timeoutMs: minute, sharesModules: true },
  "gate:package": { phase: "computing", globalSetup: [built], timeoutMs: 10 * minute },
  "gate:root": { phase: "computing", globalSetup: [tools], timeoutMs: minute },
  "gate:browser": { phase: "computing", globalSetup: [tools], timeoutMs: minute },
  "long:sweeps": { phase: "computing", globalSetup: [tools], timeoutMs: 30 * minute },
  "gate:machines": { phase: "twoSwarms", ...onMachines },
  "long:machines": { phase: "twoSwarms", ...onMachines },
  "long:large": { phase: "oneSwarm", ...onMachines },
  // Processors are emulated there, and slow: commands have deadlines of their own.
  vm: { phase: "oneSwarm", globalSetup: [fence], timeoutMs: 120 * minute },
};

const host = thisHost();
const reasonAgainst = ({ need }: Project): string | undefined => need && reasonToLeaveOut(need, host);

const leftOut = projects.flatMap((project) => {
  const reason = reasonAgainst(project);
  return reason === undefined ? [] : [{ project: project.name, files: filesOf(project).length, reason }];
});

export default defineConfig({
  test: {
    reporters: ["default", new Summary(leftOut, Boolean(process.env["BELT_TEST_STRICT"]))],
    // The order of files follows from the commit alone, not from the times of earlier runs.
    cache: false,
    setupFiles: ["test/support/setup.ts"],
    // What tests start is this same program again and again.
    env: { NODE_COMPILE_CACHE: path.resolve(import.meta.dirname, "node_modules/.cache/beltkit-tests") },
    projects: projects.map((project) => {
      const { phase, globalSetup, timeoutMs, sharesModules = false } = settings[project.name];
      const { groupOrder, maxWorkers } = phases[phase];
      // A wait ends before its test does, so that it can tell what did not come.
      const patienceMs = Math.min(0.9 * timeoutMs, 5 * minute);
      return {
        extends: true,
        test: {
          name: project.name,
          include: reasonAgainst(project) === undefined ? [...filesOf(project)] : [],
          globalSetup,
          testTimeout: timeoutMs,
          hookTimeout: timeoutMs,
          expect: { poll: { timeout: patienceMs } },
          env: { BELT_TEST_PATIENCE: String(patienceMs) },
          isolate: !sharesModules,
          maxWorkers,
          sequence: { groupOrder },
          disableConsoleIntercept: project.name === "vm",
        },
      };
    }),
  },
});
