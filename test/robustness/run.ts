import { randomInt } from "node:crypto";
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import * as fc from "fast-check";
import { program as built } from "../support/rig.ts";
import { seeded } from "../support/seeded.ts";
import { describeEntry, describeStep, type History, type Step, type World } from "./checker/history.ts";
import { knownAs } from "./checker/known.ts";
import { violationsAt } from "./checker/rules.ts";
import { playerOn } from "./play.ts";
import { chooseSteps } from "./steps/choose.ts";
import { deploy, down } from "./steps/commands.ts";
import { drawWorld, topics } from "./world/draw.ts";
import { prepareHost } from "./world/host.ts";
import { openStage } from "./world/stage.ts";

const usage =
  "npm run test:robustness -- [--seed NUMBER] [--minutes NUMBER] [--topic NAME] [--belt PATH] [--replay FILE [--shrink]]";
const results = path.resolve(import.meta.dirname, "../../.robustness");
const opening: readonly Step[] = [{ line: "up" }, { line: deploy }];
const totals = { steps: 0, violations: 0, known: 0 };

const options = await readOptions().catch((error) => {
  console.error(`${error.message}\nusage: ${usage}`);
  process.exit(2);
});
const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interrupt.abort());
// A reader such as tee dies of Ctrl-C first, and the machines must still be removed.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => interrupt.abort());
process.on("uncaughtException", fail);

const began = performance.now();
const minutesRun = () => (performance.now() - began) / 60_000;
const isLate = () => minutesRun() >= options.minutes;
await (options.recorded ? replay(options.recorded) : explore()).catch(fail);
const { steps, violations, known } = totals;
console.log(
  `${steps} steps in ${minutesRun().toFixed(0)} minutes, ${violations} violations, ${known} more of known faults`,
);
process.exit(process.exitCode ?? (interrupt.signal.aborted ? 130 : Math.min(violations, 1)));

async function readOptions() {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    options: { seed: text, minutes: text, topic: text, belt: text, replay: text, shrink: { type: "boolean" } },
  });
  const [seed, minutes] = [Number(values.seed ?? randomInt(1e9)), Number(values.minutes ?? 30)];
  if (!Number.isSafeInteger(seed)) throw new Error("--seed takes a whole number");
  if (!(minutes > 0)) throw new Error("--minutes takes a number above 0");
  if (values.topic && !topics.includes(values.topic)) throw new Error(`--topic takes one of ${topics.join(", ")}`);
  if (values.shrink && !values.replay) throw new Error("--shrink needs --replay");
  const [belt, file] = [values.belt, values.replay].map(
    (one) => one && realpathSync(path.resolve(process.env.INIT_CWD ?? "", one)),
  );
  const recorded: History | undefined = file && JSON.parse(readFileSync(file.replace(/\.txt$/, ".json"), "utf8"));
  if (file && !(recorded?.world && recorded.entries)) throw new Error(`${file} is not a history`);
  const program = belt ? [...(/\.[jt]s$/.test(belt) ? [process.execPath] : []), belt] : built;
  await prepareHost(program);
  return { seed, minutes, program, recorded, topic: values.topic, shrink: values.shrink };
}

/** An error of the tests themselves ends the run as Ctrl-C does. */
function fail(error: unknown): void {
  if (interrupt.signal.aborted && !(error instanceof SuppressedError)) return;
  console.error(error);
  process.exitCode = 2;
  interrupt.abort();
}

/** Plays one world after another, each with the next seed. */
async function explore(): Promise<void> {
  const file = `${results}/pairs.json`;
  for (let { seed } = options; !isLate(); seed++) {
    const pairs = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
    const random = seeded(Math.imul(seed, 0x9e3779b1));
    const world = await drawWorld(seed, options.topic);
    await playHistory(world, (history) => chooseSteps(history, pairs, random, isLate)).finally(() =>
      writeFileSync(file, JSON.stringify(pairs, undefined, 1)),
    );
  }
}

/** Takes the steps of a history again. With `--shrink`, looks for fewer steps that break the same rule. */
async function replay(recorded: History): Promise<void> {
  const stepsUntil = (end?: number) =>
    recorded.entries
      .slice(opening.length, end)
      .filter(({ isRepairing, step }) => !isRepairing && step.line !== down)
      .map(({ step }) => step);
  if (!options.shrink) return void (await playHistory(recorded.world, () => stepsUntil()));

  const all = recorded.entries.flatMap((_, index) => violationsAt(recorded, index));
  const target = all.find((violation) => !knownAs(violation, recorded)) ?? all[0];
  if (!target) throw new Error("this history has no violation to shrink");
  const steps = [
    ...stepsUntil(target.index + 1),
    ...(recorded.entries[target.index].isRepairing ? [{ repair: true }] : []),
  ];
  let shortest: string | undefined;
  const holds = fc.property(fc.subarray(steps, { minLength: Math.min(1, steps.length) }), async (some) => {
    if (some === steps) return false;
    if (isLate() || interrupt.signal.aborted) return true;
    const played = await playHistory(recorded.world, () => some).catch(fail);
    if (!played?.broken.includes(target.rule)) return true;
    shortest = played.file;
    return false;
  });
  await fc.assert(holds, { examples: [[steps]], numRuns: 1 }).catch(() => {}); // it always fails: the given steps do
  console.log(`\nThe shortest history that breaks rule ${target.rule}: ${shortest ?? "the given one"}`);
}

/** Builds a world, takes the steps, judges each, and removes the world. The history is on the disk after every step. */
async function playHistory(world: World, stepsFor: (history: History) => Iterable<Step>) {
  const history: History = { world, entries: [], migrations: [], alerts: [], emptyDatabase: [], secrets: {} };
  const name = `${results}/histories/${new Date().toISOString().replace(/[-:]|\..*/g, "")}-${world.seed}`;
  const broken: number[] = [];
  const tell = (line: string, details = "") => {
    console.log(line);
    appendFileSync(`${name}.txt`, `${line}\n${details}\n`);
  };
  mkdirSync(path.dirname(name), { recursive: true });
  tell(`\n${path.relative(".", name)}.txt\n${JSON.stringify(world)}`);

  await using stack = new AsyncDisposableStack();
  const stage = await openStage(stack, history, options.program, interrupt.signal);
  const play = playerOn(stage, () => {
    const [index, entry] = [history.entries.length - 1, history.entries.at(-1)];
    writeFileSync(`${name}.json`, JSON.stringify(history));
    if (existsSync(`${stage.root}/watcher.log`)) copyFileSync(`${stage.root}/watcher.log`, `${name}.watcher.log`);
    totals.steps++;
    const title = `${entry.isRepairing ? "repair: " : ""}${describeStep(entry.step)}`;
    const ending = entry.command ? `: exit ${entry.command.code}` : "";
    tell(`#${index} at ${entry.before.at.toFixed(0)} s, ${title}${ending}`, `${describeEntry(entry, history)}\n`);
    for (const violation of violationsAt(history, index)) {
      const fault = knownAs(violation, history);
      totals[fault ? "known" : "violations"]++;
      broken.push(violation.rule);
      tell(`   ${fault ? `KNOWN (${fault})` : "VIOLATION"} of rule ${violation.rule}: ${violation.what}`);
    }
  });
  for (const step of opening) await play(step);
  if (history.entries.some(({ command }) => command.code !== 0))
    throw new Error(`the world did not come up: ${name}.txt`);
  for (const step of stepsFor(history)) await play(step);
  await play({ line: down });
  return { broken, file: `${name}.txt` };
}
