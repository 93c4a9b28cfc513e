import { BeltError } from "../errors.ts";

// Lines of systemd's unit files whose values are taken literally. Source: systemd.syntax(7), systemd.service(5), systemd.unit(5).

/** The `ExecStart=` line of a command. @throws BeltError `usage.invalid` for a program's path that systemd does not accept. */
export function execStartLine([program = "", ...words]: readonly string[]): string {
  if (/[\p{Cc}"'\\]/u.test(program)) throw unfit(program);
  // Variables are expanded in the arguments, but not in the program's path.
  return `ExecStart=${[program, ...words.map((word) => word.split("$").join("$$"))].map(quoted).join(" ")}`;
}

/** The `Environment=` line of a variable. */
export function environmentLine(name: string, value: string): string {
  return `Environment=${quoted(`${name}=${value}`)}`;
}

/** The `WorkingDirectory=` line, which has no quoting. @throws BeltError `usage.invalid` for control characters. */
export function workingDirectoryLine(folder: string): string {
  if (/\p{Cc}/u.test(folder)) throw unfit(folder);
  // The slash keeps a last space or backslash from being read as syntax.
  return `WorkingDirectory=${folder.replaceAll("%", "%%").replace(/[ \\]$/, "$&/")}`;
}

function quoted(word: string): string {
  if (/^[\w/.:=+@,-]+$/.test(word)) return word;
  const escaped = word.replace(/["\\]/g, "\\$&").replaceAll("%", "%%");
  return `"${escaped.replace(/\p{Cc}/gu, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`)}"`;
}

function unfit(path: string): BeltError {
  return new BeltError("usage.invalid", `systemd does not accept the path ${JSON.stringify(path)}`, {
    reason: "unsupported",
    hint: "Move the file or folder to a path without quotes, backslashes and control characters.",
  });
}
