import { BeltError } from "../errors.ts";
import { parseRange } from "../ranges/ranges.ts";

/** The most addresses that one text may stand for. */
const mostAddresses = 10_000;

/**
 * The addresses or host names that a text with ranges stands for, in written order, such as `10.0.0.[11:13]` or `box{a,b}.example`;
 * a text without ranges stands for itself.
 *
 * @throws BeltError `usage.invalid`
 */
export function expandAddresses(text: string): readonly string[] {
  if (/^[a-z][a-z0-9-]*\d\.\.\d+$/.test(text)) return parseRange(text);
  const [, before = "", range, after = ""] = /^([^[{]*)(\[[^\]]*\]|\{[^}]*\})(.*)$/s.exec(text) ?? [];
  if (range === undefined) return [text];
  const stem = "host"; // names of machines have no dots, so the range is read apart from what is around it
  const values = parseRange(`${stem}${range}`).map((one) => one.slice(stem.length));
  const endings = expandAddresses(after);
  if (values.length * endings.length > mostAddresses)
    throw new BeltError("usage.invalid", `"${text}" expands to more than ${mostAddresses} hosts`, {
      hint: "Use a smaller range.",
    });
  return values.flatMap((value) => endings.map((ending) => `${before}${value}${ending}`));
}
