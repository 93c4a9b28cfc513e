import { BeltError } from "../errors.ts";

/** Where a range is invalid, and what to write instead. */
export interface FaultLocation {
  /** The range as given. */
  readonly text: string;
  /** The offset of the problem in `text`, in UTF-16 units from 0. */
  readonly at: number;
  readonly hint?: string;
}

/** A BeltError `usage.invalid` about a range; its message ends with the text and a caret under the problem. */
export class RangeFault extends BeltError {
  readonly at: number;
  /** The problem, without the text and the caret. */
  readonly says: string;

  constructor(says: string, location: FaultLocation) {
    const details = location.hint === undefined ? {} : { hint: location.hint };
    super("usage.invalid", `${says}\n${pointAt(location.text, location.at)}`, details);
    this.at = location.at;
    this.says = says;
  }
}

const SHOWN_BEFORE = 60;
const SHOWN_AFTER = 20;

/** Two lines: the text (or a part of a long one) and the caret. */
function pointAt(text: string, at: number): string {
  const start = at > SHOWN_BEFORE ? at - SHOWN_BEFORE : 0;
  const shown = text.slice(start, at + SHOWN_AFTER).replace(/\p{Cc}/gu, " ");
  const before = start > 0 ? "…" : "";
  const after = at + SHOWN_AFTER < text.length ? "…" : "";
  return `  ${before}${shown}${after}\n  ${" ".repeat(before.length + at - start)}^`;
}
