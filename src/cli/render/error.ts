import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { visible, visibleLines } from "../../util/text/visible.ts";
import { forCluster } from "../for-cluster.ts";
import { withBriefNames } from "./many.ts";
import type { Paint } from "./paint.ts";
import { wrapAdvice, wrapText } from "./wrap.ts";

/** How an error is shown. */
export interface ErrorStyle {
  readonly paint: Paint;
  /** Show the stack and the causes. */
  readonly debug: boolean;
  /** The value of `--cluster`: hints refer to that cluster. */
  readonly cluster?: string | undefined;
  /** The characters of a line, if there is a limit: longer ones are wrapped between words. */
  readonly width?: number | undefined;
}

/**
 * An error for the user: what happened, what to do next and, only on request, the stack. Ends with a newline.
 *
 * @param message what happened, if the error's own message does not say to which machines.
 */
export function renderError(error: unknown, style: ErrorStyle, message = messageOf(error)): string {
  if (error instanceof AggregateError && error.errors.length > 0) {
    return error.errors.map((one) => renderError(one, style)).join("");
  }
  // Problems in a cluster file have one line each, starting with the position.
  const show = error instanceof BeltError && error.code === "spec.invalid" ? visible : visibleLines;
  const titled = (title: string, color: "red" | "cyan", text: string): string =>
    `${style.paint(color, title)}${text.slice(title.length)}`;
  const lines = [titled("belt:", "red", wrapText(`belt: ${show(withBriefNames(message))}`, style.width))];
  const hint = hintOf(error, style.debug);
  if (hint !== undefined) {
    const isMissing = isBeltError(error, "usage.no-cluster"); // to name it again would fail again
    const advice = visibleLines(isMissing ? hint : forCluster(hint, style.cluster));
    lines.push(titled("next:", "cyan", wrapAdvice(`next: ${advice}`, style.width)));
  }
  if (style.debug) lines.push(...stackLines(error).map((line) => style.paint("dim", `  ${visible(line)}`)));
  return `${lines.join("\n")}\n`;
}

/** An error as part of a JSON document. */
export function errorJson(error: unknown): {
  readonly code: string;
  readonly reason?: string;
  readonly message: string;
  readonly hint?: string;
} {
  if (!(error instanceof BeltError)) return { code: "internal", message: messageOf(error) };
  const { code, reason, message, hint } = error;
  return { code, ...(reason && { reason }), message, ...(hint !== undefined && { hint }) };
}

function hintOf(error: unknown, debug: boolean): string | undefined {
  if (error instanceof BeltError && (error.hint !== undefined || error.code !== "internal")) return error.hint;
  return debug ? undefined : "This error is unexpected. To see where it comes from, run the same command with --debug.";
}

/** Where an error comes from, with its causes. */
export function stackLines(error: unknown): string[] {
  if (!(error instanceof Error)) return [];
  const code = error instanceof BeltError ? [`code ${error.code}`] : [];
  const own = (error.stack ?? error.message).split("\n");
  const cause =
    error.cause === undefined
      ? []
      : ["caused by:", ...(error.cause instanceof Error ? stackLines(error.cause) : [String(error.cause)])];
  return [...code, ...own, ...cause];
}
