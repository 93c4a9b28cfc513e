import type { EngineSpec } from "../../../config/types.ts";
import { desiredKeys } from "../engine/daemon-json.ts";
import { daemonJsonFile } from "../steps/paths.ts";

/** An option that docker.service passes to dockerd. */
export interface EngineFlag {
  /** Its long name, without dashes: `live-restore`, `host`. */
  readonly name: string;
  /** Empty for a switch. */
  readonly value: string;
  /** The file and line that sets it: `/etc/default/docker:3`. */
  readonly place: string;
}

const longNames: Readonly<Record<string, string>> = { H: "host", g: "data-root", graph: "data-root", D: "debug" };

/**
 * The options of a unit's start command, with its variables resolved.
 *
 * @param command as systemd has it: `/usr/sbin/dockerd -H fd:// $DOCKER_OPTS`.
 * @param lines of the unit's files and of its files with variables, in the order in which they apply, each as `FILE:LINE:text`.
 */
export function flagsIn(command: string, lines: readonly string[]): readonly EngineFlag[] {
  const read = lines.flatMap((line) => {
    const [, place = "", text = ""] = /^([^:]+:\d+):(.*)$/.exec(line) ?? [];
    return place === "" ? [] : [{ place, text }];
  });
  const words = wordsOf(command).flatMap((word) => {
    const variable = /^\$\{?(\w+)\}?$/.exec(word)?.[1];
    return variable === undefined ? word : assignedTo(variable, read);
  });
  return words.flatMap((word, index) => {
    const [, name = "", value] = /^--?([A-Za-z][\w-]*)(?:=(.*))?$/.exec(word) ?? [];
    if (name === "") return [];
    const next = words[index + 1] ?? "";
    const place = read.findLast(({ text }) => wordsOf(text).some((one) => one === word))?.place ?? "its unit";
    return [{ name: longNames[name] ?? name, value: value ?? (next.startsWith("-") ? "" : next), place }];
  });
}

function assignedTo(variable: string, lines: readonly { readonly text: string }[]): readonly string[] {
  const assignment = new RegExp(`(?:^|[\\s"'=])${variable}=(.*)$`);
  return wordsOf(lines.flatMap(({ text }) => assignment.exec(text)?.[1] ?? []).at(-1) ?? "");
}

/** A value may follow its variable: `DOCKER_OPTS="--debug"`. */
function wordsOf(text: string): readonly string[] {
  const bare = text.replace(/^\s*(?:Environment=)?["']?\w+=(?=["']?-)/, "");
  return bare.split(/[\s"']+/).filter((word) => word !== "");
}

/**
 * The options that keep an engine from working as the cluster file asks, each as a phrase with its place. dockerd does not start
 * if an option is also in daemon.json.
 */
export function flagConflicts(
  flags: readonly EngineFlag[],
  spec: EngineSpec,
  engineVersion: string,
): readonly string[] {
  const keys = new Set(Object.keys(desiredKeys(spec, engineVersion)));
  return flags.flatMap(({ name, value, place }) => {
    const flag = `--${name} (${place})`; // its value may hold a password
    if (name === "live-restore" && value !== "false") return [`${flag}, which swarm mode does not support`];
    if (name === "host" && spec.api !== "off" && /^tcp:.*:2376$/.test(value))
      return [`${flag}, which takes the port of beltkit's TLS endpoint`];
    if (name === "config-file" && spec.api !== "off" && value !== daemonJsonFile)
      return [`${flag}, so it ignores the TLS settings in ${daemonJsonFile}, and port 2376 would be open to all`];
    if (/^(https?|no)-proxy$/.test(name) && spec.proxy) return [`${flag}, which overrides engine.proxy`];
    const key = [name, `${name}s`, name.replace(/y$/, "ies")].find((one) => keys.has(one));
    return key === undefined ? [] : [`${flag}, but ${key} belongs in ${daemonJsonFile}, where beltkit sets it`];
  });
}
