import { isBeltError, messageOf } from "../../src/util/errors.ts";
import { say } from "./terminal.ts";

/** A part of the test. */
export interface Step {
  readonly title: string;
  readonly limitMinutes: number;
  /** Resolves with what it has seen, for the report. It must settle soon after the signal aborts. */
  run(signal: AbortSignal): Promise<string>;
}

/** How a step ended. */
export interface Outcome {
  readonly title: string;
  readonly kind: "passed" | "failed" | "interrupted" | "not run";
  readonly durationMs?: number;
  /** What a step that passed has seen, or else its error. */
  readonly detail: string;
}

/** Runs a step within its limit, and shows how it ended. Never rejects. */
export async function perform({ title, limitMinutes, run }: Step, interruption?: AbortSignal): Promise<Outcome> {
  say(`\n== ${title}`);
  const from = performance.now();
  const limit = new AbortController();
  const timer = setTimeout(
    () => limit.abort(new Error(`the step took more than ${limitMinutes} minutes`)),
    limitMinutes * 60_000,
  );
  const ending = await run(AbortSignal.any([limit.signal, ...(interruption ? [interruption] : [])])).then(
    (detail) => ({ kind: "passed", detail }) as const,
    (error: unknown) => ({ kind: interruption?.aborted ? "interrupted" : "failed", detail: errorText(error) }) as const,
  );
  clearTimeout(timer);
  const durationMs = performance.now() - from;
  say(`  ${ending.kind} (${secondsOf(durationMs)}): ${ending.detail.replaceAll("\n", "\n    ")}`);
  return { title, durationMs, ...ending };
}

/** Runs steps until one does not pass: each builds on those before it. */
export async function performInTurn(steps: readonly Step[], interruption: AbortSignal): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [];
  for (const step of steps)
    outcomes.push(
      allPassed(outcomes) ? await perform(step, interruption) : { title: step.title, kind: "not run", detail: "" },
    );
  return outcomes;
}

export function allPassed(outcomes: readonly Outcome[]): boolean {
  return outcomes.every(({ kind }) => kind === "passed");
}

/** Such as `12 s`. */
export function secondsOf(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}

/** An error's message, with belt's hint if it has one. */
export function errorText(error: unknown): string {
  return isBeltError(error) && error.hint ? `${error.message}\n${error.hint}` : messageOf(error);
}
