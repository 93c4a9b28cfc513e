import path from "node:path";
import { BeltError } from "../../../util/errors.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { logsOf } from "../../log/logs-of.ts";
import { clusterName } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { reportPage } from "../../report/page.ts";
import { readRun } from "../../report/read-run.ts";
import { failedSpans, type Run, slowestPath } from "../../report/run.ts";

/** Writes a page about one run. */
export const report: CliCommand = {
  usage: "[file]",
  details:
    "Reads the log of the last command that changed something or failed, or the file: a log from .belt/NAME/log, or a trace written with --trace. The page is one file without scripts and opens in any browser; only you can read it. Prints its name.",
  options: [
    { flags: "--out <file>", summary: "The page to write (default: CLUSTER-RUN.html in this folder)" },
    {
      flags: "--otlp",
      summary: "Print the run as an OpenTelemetry trace (OTLP in JSON) instead",
      excludes: ["--out"],
    },
  ],
  examples: [
    ["belt report", "The last command that changed the cluster"],
    ["belt report .belt/shop/log/20261223T030012.345Z-up.log", "An earlier one"],
    ["belt report trace.json --out up.html", "What belt up --trace trace.json did"],
    ["belt report --otlp | curl --json @- localhost:4318/v1/traces", "Send it to an OpenTelemetry collector"],
  ],
  json: "document",
  completes: "logs",
  run: async (call, context) => {
    const [supplied] = call.args;
    const { file, run } = supplied === undefined ? await lastRun(context) : await runIn(context, supplied);
    if (call.flag("--otlp")) {
      const { otlpText } = await import("../../report/otlp.ts");
      printText(context, otlpText(run));
      return exitCodes.done;
    }
    const page = call.text("--out") ?? nameFor(run, file);
    await writePage(context, page, run);
    if (context.globals.json) printJson(context, { page, ...summaryOf(run) });
    else printText(context, page);
    return exitCodes.done;
  },
};

/** Replaces only a page: a slip after `--out` must not cost the log or the cluster file. */
async function writePage({ io }: Pick<CliContext, "io">, page: string, run: Run): Promise<void> {
  const file = path.resolve(io.cwd, page);
  const before = file.startsWith("/dev/") ? undefined : await io.host.readText(file); // a device may never answer
  if (before && !before.startsWith("<!doctype html>"))
    throw new BeltError("usage.invalid", `${page} exists, and is not a report`, {
      reason: "exists",
      hint: "Name another file with --out, or remove the existing file first.",
    });
  await io.host.writeFile(file, reportPage(run), 0o600);
}

interface RunInFile {
  readonly file: string;
  readonly run: Run;
}

/** @param cluster for a run that ended before it named its cluster. */
async function runIn({ io }: Pick<CliContext, "io">, file: string, cluster?: string): Promise<RunInFile> {
  const text = await io.host.readText(path.resolve(io.cwd, file));
  const run = text === undefined ? undefined : readRun(file, text);
  if (run) return { file, run: { ...run, cluster: run.cluster ?? cluster } };
  throw new BeltError("usage.invalid", `cannot read ${file}: it is missing, or you may not read it`, {
    reason: "missing-file",
    hint: "Without a file, belt report shows the last run that changed something or failed.",
  });
}

/** The newest run that did something, or failed; else the newest of all, such as a `refresh`. */
async function lastRun(context: CliContext): Promise<RunInFile> {
  const name = await clusterName(context);
  const logs = await logsOf(context, name);
  for (const file of logs) {
    const found = await runIn(context, file, name);
    if (!hasWorked(found.run)) continue;
    if (file !== logs[0]) say(context, `Reporting on ${file}; later commands changed nothing.`);
    return found;
  }
  const [newest] = logs;
  if (newest !== undefined) return await runIn(context, newest, name);
  throw new BeltError("usage.invalid", `there is no log of ${name} yet`, {
    reason: "not-found",
    hint: "Commands that change the cluster leave one, such as belt up.",
  });
}

/** Whether a run changed something, failed for another reason than a typo, or was cut off. */
function hasWorked({ spans, end }: Run): boolean {
  const hasFailed = end?.error !== undefined && end.error.code !== "usage.invalid";
  return end === undefined || hasFailed || spans.some(({ args }) => args.effect !== "unchanged");
}

/** The cluster comes first, so that pages about several clusters sort well. */
function nameFor({ cluster }: Run, file: string): string {
  const run = path.parse(file).name;
  return `${[cluster, run]
    .filter((part) => part !== undefined)
    .join("-")
    .replace(/[^\w.-]+/g, "_")}.html`;
}

function summaryOf(run: Run): Readonly<Record<string, unknown>> {
  return {
    command: run.command,
    cluster: run.cluster ?? null,
    startedAt: new Date(run.from).toISOString(),
    durationMs: run.to - run.from,
    exitCode: run.end?.exitCode ?? null,
    endedBy: run.end?.error ?? null,
    slowestPath: slowestPath(run.spans).map(({ thread, name, start, end }) => ({
      on: thread,
      step: name,
      ms: end - start,
    })),
    failures: failedSpans(run).map(({ thread, name, args }) => ({
      machine: thread,
      phase: name,
      code: args.failed,
      message: args.message,
    })),
  };
}
