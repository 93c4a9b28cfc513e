import { watcherFiles } from "../../../core/hosts/watcher-files.ts";
import { BeltError } from "../../../util/errors.ts";

/** What differs between the units of watchers. */
export interface UnitSettings {
  readonly cluster: string;
  /** The words that start belt, and the options of `belt watch`. */
  readonly program: readonly string[];
  readonly options: readonly string[];
  readonly uid: number;
  readonly folder: string;
  /** Variables that are no secrets. */
  readonly variables: Readonly<Record<string, string>>;
  /** A file with credentials that belt has written. */
  readonly credentialsFile?: string;
}

/**
 * The text of a watcher's service. See systemd.service(5) and systemd.syntax(7).
 *
 * @throws BeltError `usage.invalid` for a path that systemd does not accept.
 */
export function unitText(settings: UnitSettings): string {
  const { cluster, program, options, uid, folder, variables, credentialsFile } = settings;
  const [executable = "", ...first] = program;
  const unfit = /[\p{Cc}"'\\]/u.test(executable) ? executable : /\p{Cc}/u.test(folder) && folder;
  if (unfit)
    throw new BeltError("usage.invalid", `systemd does not accept the path ${JSON.stringify(unfit)}`, {
      hint: "Move it to a path without quotes, backslashes and control characters.",
    });
  const words = [...first, "--cluster", cluster, "watch", ...options].map((word) => word.split("$").join("$$"));
  return [
    "[Unit]",
    `Description=Watch the cluster ${cluster}`,
    "Wants=network-online.target",
    "After=network-online.target",
    "StartLimitIntervalSec=0",
    "",
    "[Service]",
    `User=${uid}`,
    // The slash keeps a last space or backslash from being read as syntax.
    `WorkingDirectory=${folder.replaceAll("%", "%%").replace(/[ \\]$/, "$&/")}`,
    ...Object.entries(variables).map(([name, value]) => `Environment=${quoted(`${name}=${value}`)}`),
    ...(credentialsFile === undefined ? [] : [`EnvironmentFile=${credentialsFile}`]),
    `EnvironmentFile=-${watcherFiles(cluster).ownVariables}`,
    `ExecStart=${[executable, ...words].map(quoted).join(" ")}`,
    "Restart=always",
    "RestartSec=10",
    "SuccessExitStatus=130 143",
    "LimitCORE=0",
    "",
    "[Install]",
    "WantedBy=multi-user.target",
    "",
  ].join("\n");
}

function quoted(word: string): string {
  if (/^[\w/.:=+@,-]+$/.test(word)) return word;
  const escaped = word.replace(/["\\]/g, "\\$&").replaceAll("%", "%%");
  return `"${escaped.replace(/\p{Cc}/gu, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`)}"`;
}

/** Variables as systemd reads them from a file. */
export function environmentText(variables: Readonly<Record<string, string>>): string {
  return Object.entries(variables)
    .map(([name, value]) => `${name}="${value.replace(/["\\$`]/g, "\\$&")}"\n`)
    .join("");
}
