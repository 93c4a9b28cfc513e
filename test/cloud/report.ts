import { allPassed, type Outcome, secondsOf } from "./outcomes.ts";

/** What a run found out. */
export interface Findings {
  readonly provider: string;
  /** Versions and settings, by their names. */
  readonly facts: Readonly<Record<string, string>>;
  readonly outcomes: readonly Outcome[];
  readonly isClean: boolean;
}

/** `passed`, `interrupted`, or `failed` if any step did. */
export function verdictOf(outcomes: readonly Outcome[]): "passed" | "interrupted" | "failed" {
  if (allPassed(outcomes)) return "passed";
  return outcomes.some(({ kind }) => kind === "failed") ? "failed" : "interrupted";
}

/** The report in Markdown. Everything that came from outside goes through `redact`. */
export function reportOf({ provider, facts, outcomes, isClean }: Findings, redact: (text: string) => string): string {
  const cell = (text: string): string => redact(text).replaceAll("|", "\\|").replaceAll("\n", " ");
  const rows = outcomes.map(({ title, kind, durationMs, detail }) => {
    const duration = durationMs === undefined ? "" : secondsOf(durationMs);
    return `| ${title} | ${kind} | ${duration} | ${kind === "passed" ? cell(detail) : ""} |`;
  });
  const errors = outcomes.filter(({ kind }) => kind === "failed" || kind === "interrupted");
  return [
    `# Cloud test of ${provider}: ${verdictOf(outcomes)}`,
    "",
    ...Object.entries(facts).map(([name, value]) => `- ${name}: ${cell(value)}`),
    `- Cleanup: ${isClean ? "nothing remains" : "not complete"}`,
    "",
    "| step | outcome | duration | seen |",
    "| --- | --- | --- | --- |",
    ...rows,
    ...errors.flatMap(({ title, detail }) => ["", `## ${title}`, "", redact(detail).replace(/^/gm, "    ")]),
    "",
  ].join("\n");
}
