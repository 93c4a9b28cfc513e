import { visible } from "../../util/text/visible.ts";

/**
 * A sequence that sets a style (SGR; ECMA-48, 8.3.117). `tput sgr0` selects ASCII before it, and grep and gcc erase the rest of the line
 * after it: both count as part of it.
 */
// biome-ignore lint/suspicious/noControlCharactersInRegex: styles consist of them
const styles = /(?:\u001b\(B)?\u001b\[([\d;:]*)m(?:\u001b\[0?K)?/g;

/** The parameters that turn bold, dim, italic, underline, inverse and strike-through on, each with the one that turns it off. */
const attributes: ReadonlyMap<number, number> = new Map([
  [1, 22],
  [2, 22],
  [3, 23],
  [4, 24],
  [7, 27],
  [9, 29],
]);

interface Color {
  readonly parameters: string;
  /** The same for a foreground and a background that look alike: an index of the palette, or `R;G;B`. */
  readonly shade: string;
}

interface Style {
  readonly attributes: Set<number>;
  foreground?: Color | undefined;
  background?: Color | undefined;
}

/** A line of a log without its styles. Other control characters are still in it. */
export function withoutColors(text: string): string {
  return text.replace(styles, "");
}

/**
 * A line of a log that is safe to print, in its own colors. No sequence of the log is passed on: belt writes its own for the styles that
 * it knows, so none conceals text or lasts beyond the line.
 */
export function withColors(text: string): string {
  const style: Style = { attributes: new Set() };
  const pieces = text.split(styles).map((piece, index) => {
    if (index % 2 === 0) return painted(visible(piece), style);
    apply(piece.split(";"), style);
    return "";
  });
  return pieces.join("");
}

function painted(text: string, { attributes: on, foreground, background }: Style): string {
  const behind = background?.shade === foreground?.shade ? undefined : background; // it would hide the text
  const parameters = [...on, foreground?.parameters, behind?.parameters].filter((one) => one !== undefined);
  return text === "" || parameters.length === 0 ? text : `\u001b[${parameters.join(";")}m${text}\u001b[0m`;
}

function apply(parameters: readonly string[], style: Style): void {
  for (let at = 0; at < parameters.length; at += 1) {
    const [code = 0, ...own] = (parameters[at] ?? "").split(":").map(Number);
    if (![38, 48, 58].includes(code)) {
      applyBasic(code === 4 && own[0] === 0 ? 24 : code, style);
      continue;
    }
    // The values of a color follow after colons, or as parameters of their own.
    const count = own.length > 0 ? 0 : Number(parameters[at + 1]) === 2 ? 4 : 2;
    const color = extendedColor(code, [...own, ...parameters.slice(at + 1, at + 1 + count).map(Number)]);
    at += count;
    if (color && code !== 58) style[code === 38 ? "foreground" : "background"] = color;
  }
}

function applyBasic(code: number, style: Style): void {
  if (attributes.has(code)) style.attributes.add(code);
  for (const [on, off] of attributes) if (code === off || code === 0) style.attributes.delete(on);
  if (code === 0 || code === 39) style.foreground = undefined;
  if (code === 0 || code === 49) style.background = undefined;
  const [tens, index] = [Math.floor(code / 10), code % 10];
  if (index > 7) return;
  const color = { parameters: String(code), shade: String(tens >= 9 ? index + 8 : index) };
  if (tens === 3 || tens === 9) style.foreground = color;
  if (tens === 4 || tens === 10) style.background = color;
}

/** `5;INDEX`, or `2;R;G;B` with an optional color space before the three. Source: ITU-T T.416, 13.1.8. */
function extendedColor(code: number, [kind, ...given]: readonly number[]): Color | undefined {
  const values = kind === 2 ? given.slice(-3) : given;
  const isWhole = (kind === 5 && values.length === 1) || (kind === 2 && values.length === 3);
  if (!isWhole || !values.every((value) => value <= 255)) return undefined;
  return { parameters: [code, kind, ...values].join(";"), shade: values.join(";") };
}
