/** `npm run test:cloud`: the life of a small cluster on a real account. See docs/contributing/cloud-test.md. */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { messageOf } from "../../src/util/errors.ts";
import { beltIn } from "./belt.ts";
import { cleanUp } from "./clean-up.ts";
import { offerOf } from "./offer.ts";
import { readArguments, type TestOptions, usage } from "./options.ts";
import { perform, performInTurn } from "./outcomes.ts";
import { redacting } from "./redact.ts";
import { type Findings, reportOf, verdictOf } from "./report.ts";
import { cleaningCommand, enterSite, newSite, removeSite } from "./site.ts";
import { stepsOf } from "./steps.ts";
import { agrees, interruption, say } from "./terminal.ts";
import { versionsOf } from "./versions.ts";

const exitCodes = { passed: 0, failed: 1, refused: 2, interrupted: 130 } as const;

// npm runs scripts in the package's folder.
const cwd = process.env["INIT_CWD"] ?? process.cwd();
// These belong to the user's own clusters.
for (const name of ["BELT_HOME", "BELT_KEYS"]) delete process.env[name];

const interrupted = interruption();
const wish = await readArguments(process.argv.slice(2), cwd).catch(refuse);
if (wish.kind === "help") say(usage);
else process.exitCode = exitCodes[await (wish.kind === "clean" ? finish(wish.folder) : test(wish.options))];

async function test(options: TestOptions): Promise<keyof typeof exitCodes> {
  const site = await newSite(cwd);
  const passphrase = { BELT_PASSPHRASE: randomBytes(24).toString("hex") };
  const belt = beltIn(site.folder, passphrase);
  const redact = await redacting(options, { ...process.env, ...passphrase });
  const facts: Record<string, string> = {
    Date: new Date().toISOString(),
    "Keys given with --set": options.sets.map(([key]) => key).join(", ") || "none",
  };
  const conclude = async (found: Pick<Findings, "isClean" | "outcomes">): Promise<keyof typeof exitCodes> => {
    const report = reportOf({ provider: options.plugin.name, facts, ...found }, redact);
    await save(report, options.report ?? path.join(cwd, `${site.name}.md`));
    say(
      `Result: ${verdictOf(found.outcomes)}. ${found.isClean ? "Nothing remains." : "Finish the cleanup, as above."}`,
    );
    return verdictOf(found.outcomes);
  };

  let offer = "";
  const plan = async (signal: AbortSignal): Promise<string> => {
    Object.assign(facts, await versionsOf(belt, signal));
    offer = await offerOf(site, options, belt, signal);
    return "the provider would accept the cluster";
  };
  const planned = await perform({ title: "plan", limitMinutes: 5, run: plan }, interrupted);
  if (planned.kind === "passed") say(`\n${offer}\n`);
  if (planned.kind !== "passed" || !(options.yes || (await agrees("Create all this?", interrupted)))) {
    await removeSite(site);
    say("Nothing was created.");
    return planned.kind === "passed" ? "refused" : await conclude({ outcomes: [planned], isClean: true });
  }

  say(`If this process is killed, clean up with:\n  ${cleaningCommand(site)}`);
  const lived = await performInTurn(stepsOf(site, options, belt), interrupted);
  const { outcomes, isComplete } = await cleanUp(site, belt);
  return await conclude({ outcomes: [planned, ...lived, ...outcomes], isClean: isComplete });
}

async function finish(folder: string): Promise<keyof typeof exitCodes> {
  const { isComplete } = await cleanUp(await enterSite(folder).catch(refuse), beltIn(folder));
  if (isComplete) say("\nNothing remains.");
  return isComplete ? "passed" : "failed";
}

/** The run was paid for, so a report that cannot be written is printed. */
async function save(report: string, file: string): Promise<void> {
  await writeFile(file, report).then(
    () => say(`\nThe report is in ${file}`),
    (error: unknown) => say(`\n${messageOf(error)}\n\n${report}`),
  );
}

function refuse(error: unknown): never {
  process.stderr.write(`${messageOf(error)}\n\n${usage}`);
  return process.exit(exitCodes.refused);
}
