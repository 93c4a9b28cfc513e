import { readFileSync } from "node:fs";
import { Writable } from "node:stream";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { importFrom } from "../sources.ts";
import { commandFacts, outputFacts, refusedCombinations, schemaFacts } from "./facts.ts";
import type { Step } from "./session.ts";

/**
 * Prints what a checkout's command line offers, as JSON: `probe.ts CHECKOUT`, with a `Question` on standard input. It runs the
 * checkout's own program on the checkout's own simulated world, which is the working folder. This is the only file of the surface
 * that knows where things are in `src`.
 */
export interface Question {
  readonly steps: readonly Step[];
  readonly errorCodes: readonly string[];
}

export interface Answer {
  readonly commands: readonly string[];
  readonly refused: readonly string[];
  readonly clusterFile: readonly string[];
  readonly session: readonly (Step & { readonly facts: readonly string[] })[];
}

const [checkout = ""] = process.argv.slice(2);
const { steps, errorCodes }: Question = JSON.parse(readFileSync(0, "utf8"));
const load = (file: string) => importFrom(checkout, file);

const { realIo } = await load("src/cli/host/dependencies.ts");
const { exitCodeOf, exitCodes } = await load("src/cli/exit-code.ts");
const globals = await load("src/cli/arguments/globals.ts");
const { main } = await load("src/cli/main.ts");
const { program } = await load("src/cli/program.ts");
const { realLibrary } = await load("src/cli/host/real-library.ts");
const { providers } = await load("src/providers/registry.ts");
const { BeltError } = await load("src/util/errors.ts");
const { runProcess } = await load("src/util/process/processes.ts");
const { surroundings } = await load("src/util/process/surroundings.ts");
const { worldConnect } = await load("test/support/world/host.ts");
const { worldProvider } = await load("test/support/world/provider.ts");

const folder = process.cwd();
const clock = new JumpingClock(Date.now());
const around = { now: () => clock.now() };
const world = async () => worldProvider(folder, { resizeRestarts: true, hasPower: true }, around);
const io = realIo();

async function belt(
  words: readonly string[],
  registry = { ...providers, world },
): Promise<{ code: number; stdout: string }> {
  let stdout = "";
  const sink = (take: (text: string) => void) =>
    new Writable({
      write: (chunk, _, done) => {
        take(String(chunk));
        done();
      },
    });
  const parts = { run: runProcess, providers: registry, connect: worldConnect(folder, around) };
  const library = realLibrary({ ...surroundings(), clock, random: () => 0.5 }, async () => parts);
  const streams = { stdout: sink((text) => (stdout += text)), stderr: sink((text) => process.stderr.write(text)) };
  const code = await main(words, { ...io, ...streams, clock, library });
  return { code, stdout };
}

const session = [];
for (const step of steps) {
  process.stderr.write(`$ belt ${step.words.join(" ")}\n`);
  const { code, stdout } = await belt(step.words);
  session.push({ ...step, facts: outputFacts(step, code, stdout) });
}

const verbs = [];
for (const { name, hidden, load } of program) if (!hidden) verbs.push({ ...(await load()), name });
const options = Object.values(globals)
  .flat()
  .filter((one) => typeof one === "object" && one !== null && "flags" in one);
const templates = JSON.parse((await belt(["template", "ls", "--json"], providers)).stdout).templates;

const answer: Answer = {
  commands: [
    ...[{ name: "*", usage: "", json: "none", options }, ...verbs].flatMap(commandFacts),
    ...Object.entries(exitCodes).map(([name, code]) => `exit ${code} means ${name}`),
    ...errorCodes.map((code) => `error ${code} exits ${exitCodeOf(new BeltError(code, ""))}`),
    ...Object.keys(providers).map((name) => `provider ${name}`),
    ...templates.map(({ name }: { name: string }) => `template ${name}`),
  ],
  refused: verbs.flatMap(refusedCombinations),
  clusterFile: schemaFacts(JSON.parse((await belt(["schema"], providers)).stdout)),
  session,
};
process.stdout.write(JSON.stringify(answer));
io.close();
