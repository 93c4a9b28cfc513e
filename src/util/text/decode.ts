import { isUtf8 } from "node:buffer";
import { BeltError } from "../errors.ts";

/** Turns the bytes of a file into text; errors call the file by `name`. */
export type Decode = (bytes: Buffer, name: string) => string;

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

const mark = "\uFEFF";

/**
 * The text of a file that a person saved: UTF-8, or UTF-16 with its byte order mark. The mark is dropped, and a carriage return that
 * ends a line by itself becomes a line feed. Comments may be in a legacy encoding: each of their bytes is kept as one character.
 *
 * @throws BeltError `usage.invalid` for other text in such an encoding: its bytes do not say which one it is, and a guess would damage it.
 */
export function decodeText(bytes: Buffer, name: string): string {
  const legacy = legacyText(bytes);
  const isInComments = legacy?.split(/\r\n?|\n/).every((line) => isAscii(line.split(/(?:^|[ \t])#/, 1).join("")));
  return plainText(legacy !== undefined && isInComments ? legacy : decodeCopy(bytes, name));
}

/** The bytes of a file in a legacy encoding, each as one character, which is right for those of ASCII; `undefined` for other files. */
export function legacyText(bytes: Buffer): string | undefined {
  const isLegacy = encodingOf(bytes) === "utf-8" && otherFormat(bytes) === undefined && !isUtf8(bytes);
  return isLegacy ? bytes.toString("latin1") : undefined;
}

/** Whether a text means the same in every encoding that extends ASCII. */
export function isAscii(text: string): boolean {
  return /^\p{ASCII}*$/u.test(text);
}

/** {@link decodeText} for a text that is decoded already. */
export function plainText(text: string): string {
  return text.replace(/^\uFEFF+/, "").replace(/\r(?!\n)/g, "\n");
}

/** {@link decodeText} for a file that is passed on: UTF-8 stays as it is, byte for byte. @throws BeltError `usage.invalid` */
export function decodeCopy(bytes: Buffer, name: string): string {
  const other = otherFormat(bytes);
  if (other !== undefined) throw notText(`${name} is ${other}`);
  const encoding = encodingOf(bytes);
  if (encoding === "utf-8") {
    if (isUtf8(bytes)) return bytes.toString();
    const lines = bytes.toString("latin1").split(/\r\n?|\n/);
    const line = lines.findIndex((one) => !isUtf8(Buffer.from(one, "latin1"))) + 1;
    throw notText(`line ${line} of ${name} is not UTF-8: it looks like Windows-1252 or another legacy encoding`);
  }
  const text = inOrder(bytes.subarray(2, bytes.length - (bytes.length % 2)), encoding).toString("utf16le");
  const broken = bytes.length % 2 === 1 ? text.length : text.search(/\p{Surrogate}/u);
  if (broken < 0) return text;
  throw notText(`line ${text.slice(0, broken).split(/\r\n?|\n/).length} of ${name} is damaged UTF-16`);
}

/** The bytes for a changed text from {@link decodeText}, with the encoding, mark and line ends of the file's bytes so far. */
export function encodeLike(before: Buffer, text: string): Buffer {
  const encoding = encodingOf(before);
  const old = new TextDecoder(encoding === "utf-8" ? encoding : "utf-16le", { ignoreBOM: true }).decode(
    inOrder(before.subarray(0, before.length - (encoding === "utf-8" ? 0 : before.length % 2)), encoding),
  );
  const lines = old.includes("\r") && !old.includes("\n") ? text.replaceAll("\n", "\r") : text;
  const beyondAscii = (one: string): string => one.replace(/\p{ASCII}/gu, "");
  // New characters need UTF-8.
  const legacy = legacyText(before);
  if (legacy !== undefined && beyondAscii(lines).length <= beyondAscii(legacy).length)
    return Buffer.from(lines, "latin1");
  const marked = old.startsWith(mark) ? mark + lines : lines;
  return inOrder(Buffer.from(marked, encoding === "utf-8" ? "utf8" : "utf16le"), encoding);
}

function encodingOf(bytes: Buffer): Encoding {
  const start = bytes.toString("hex", 0, 2);
  if (start === "fffe") return "utf-16le";
  return start === "feff" ? "utf-16be" : "utf-8";
}

/** Buffers know only little-endian UTF-16; the swap works in both directions. */
function inOrder(bytes: Buffer, encoding: Encoding): Buffer {
  return encoding === "utf-16be" ? Buffer.from(bytes).swap16() : bytes;
}

/** What the first bytes say that a file is, if not text that can be read. */
function otherFormat(bytes: Buffer): string | undefined {
  const start = bytes.toString("hex", 0, 4);
  if (start === "fffe0000" || start === "0000feff") return "in UTF-32";
  if (start === "504b0304" || start === "d0cf11e0") return "a workbook or an archive, not text";
  return /^(?:(?!00)..00){2}$|^(?:00(?!00)..){2}$/.test(start) ? "in UTF-16 without a byte order mark" : undefined;
}

function notText(message: string): BeltError {
  return new BeltError("usage.invalid", message, {
    reason: "bad-file",
    hint: 'Save the file as UTF-8 ("CSV UTF-8" in a spreadsheet), or convert it from its encoding: iconv -f WINDOWS-1252 -t UTF-8',
  });
}
