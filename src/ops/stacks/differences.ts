import type { RawObject } from "../../swarm/engine.ts";
import { imageLabel, modeOf, valueAt } from "../../swarm/stacks/spec.ts";
import { isObject } from "../../swarm/tasks/previous-spec.ts";
import { hidingCredentials, saysCredential } from "../../util/credentials.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import type { FieldChange } from "./types.ts";

/** One setting in which two specs differ, by its path in the Engine API. */
export interface Difference {
  readonly path: string;
  readonly from: string | undefined;
  readonly to: string | undefined;
}

/** The values that the engine writes where a spec has none. */
const defaults: Readonly<Record<string, unknown>> = {
  Isolation: "default",
  Runtime: "container",
  FailureAction: "pause",
  Order: "stop-first",
  Condition: "any",
  Mode: "vip",
  PublishMode: "ingress",
  Protocol: "tcp",
};

/** The settings whose zero is not the same as their absence. */
const zeroCounts =
  /(?:Replicated\.Replicas|\.TotalCompletions|\.Parallelism|\.StopGracePeriod|\.Init|RestartPolicy\.Delay|\.Swap\w+|\.MemorySwappiness)$/;
/** The maps whose keys are the user's. */
const freeMaps = /(?:^|\.)(?:Labels|Options|DriverOpts|Sysctls)$/;

/** What tells the items of a list apart, where their order means nothing. */
const keysOfItems: Readonly<Record<string, (item: RawObject) => unknown>> = {
  Mounts: ({ Target }) => Target,
  Networks: ({ Target }) => Target,
  Secrets: ({ File }) => isObject(File) && File["Name"],
  Configs: ({ File }) => isObject(File) && File["Name"],
  Ulimits: ({ Name }) => Name,
  Ports: ({ PublishedPort = "", TargetPort, Protocol }) => `${PublishedPort}:${TargetPort}/${Protocol || "tcp"}`,
};

/** The settings that differ between two specs of a service, apart from what engines and clients fill in. Pure. */
export function differences(from: RawObject, to: RawObject): readonly Difference[] {
  const [before, after] = [settingsOf(from), settingsOf(to)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((path) => before.get(path) !== after.get(path))
    .sort(naturalCompare)
    .map((path) => ({ path, from: before.get(path), to: after.get(path) }));
}

/** Whether the swarm replaces tasks for these changes. After a change of placement, those stay that still fit. */
export function replacesTasks(changed: readonly Difference[]): boolean {
  return changed.some(({ path }) => /^EndpointSpec\.|^TaskTemplate\.(?!Placement\.)/.test(path));
}

/** Whether autoscalers and schedulers set this while a service runs: its number of tasks, or the counter that restarts them. */
export function isRunTime({ path }: Difference): boolean {
  return /^Mode\.Replicated(?:Job)?\.|^TaskTemplate\.ForceUpdate$/.test(path);
}

function settingsOf(spec: RawObject): ReadonlyMap<string, string> {
  const mode = modeOf(spec);
  const settings = new Map([["Mode", mode]]);
  if (mode === "Replicated") settings.set("Mode.Replicated.Replicas", "1");
  if (mode === "ReplicatedJob") {
    // The engine fills these in, and a difference would run the job again.
    const atOnce = String(valueAt(spec, "Mode", mode, "MaxConcurrent") ?? 1);
    for (const key of ["MaxConcurrent", "TotalCompletions"]) settings.set(`Mode.${mode}.${key}`, atOnce);
  }
  const visit = (value: unknown, path: string, key: string): void => {
    const keyOfItem = keysOfItems[key];
    if (isObject(value))
      for (const [name, inner] of Object.entries(value))
        if (freeMaps.test(path)) settings.set(`${path}.${name}`, String(inner));
        else visit(inner, path === "" ? name : `${path}.${name}`, name);
    else if (Array.isArray(value) && key === "Env")
      for (const line of value.map(String)) settings.set(`${path}.${line.split("=", 1)[0]}`, line);
    else if (Array.isArray(value) && keyOfItem)
      for (const item of value.filter(isObject)) visit(item, `${path}[${keyOfItem(item)}]`, "");
    else if (Array.isArray(value) ? value.length > 0 : isSet(value, path, key))
      settings.set(path, typeof value === "string" ? value : JSON.stringify(value));
  };
  visit(spec, "", "");
  return settings;
}

function isSet(value: unknown, path: string, key: string): boolean {
  if (value === undefined || value === null || value === defaults[key]) return false;
  return Boolean(value) || zeroCounts.test(path);
}

/** The names of a Compose file, for the start of a path. */
const composeNames: readonly (readonly [RegExp, string])[] = [
  [/^TaskTemplate\.ContainerSpec\.Env\b/, "environment"],
  [/^TaskTemplate\.ContainerSpec\.Args/, "command"],
  [/^TaskTemplate\.ContainerSpec\.Command/, "entrypoint"],
  [/^TaskTemplate\.ContainerSpec\.Mounts/, "volumes"],
  [/^TaskTemplate\.ContainerSpec\.Dir$/, "working_dir"],
  [/^TaskTemplate\.ContainerSpec\.Hosts/, "extra_hosts"],
  [/^TaskTemplate\.ContainerSpec\./, ""],
  [/^TaskTemplate\.Networks/, "networks"],
  [/^TaskTemplate\.LogDriver/, "logging"],
  [/^TaskTemplate\./, "deploy."],
  [/^EndpointSpec\.Ports/, "ports"],
  [/^EndpointSpec\.Mode/, "deploy.endpoint_mode"],
  [/^Mode\.\w+\./, "deploy."],
  [/^/, "deploy."],
];

/** Differences as users read them: near to the keys of a Compose file, a whole item in one line, and without secrets. */
export function fieldChanges(changed: readonly Difference[], hide = hidingCredentials([])): readonly FieldChange[] {
  const isImageShown = changed.some(({ path }) => path.endsWith("ContainerSpec.Image"));
  const shown = changed.filter(({ path }) => !(isImageShown && path === `Labels.${imageLabel}`));
  const fields = Map.groupBy(shown, ({ path }) => path.replace(/(?<=\[.*\])\..*/, ""));
  return [...fields].map(([field, parts]) => {
    const side = (key: "from" | "to"): string | undefined => {
      const set = parts.flatMap(({ path, [key]: value }) => (value === undefined ? [] : [{ path, value }]));
      // The key of an item is in its field already.
      const texts = set
        .filter(({ path }) => !/]\.(?:Target|Name|File\.Name|\w+Port)$/.test(path))
        .map(({ path, value }) => {
          const text = hide(valueText(path, value));
          return path === field ? text : `${wordsOf(path.slice(field.length + 1))}=${text}`;
        });
      if (set.length === 0) return undefined;
      return texts.length === 0 ? "set" : texts.join(" ");
    };
    const [from, to] = [side("from"), side("to")];
    const [start = /^/, name = ""] = composeNames.find(([pattern]) => pattern.test(field)) ?? [];
    return {
      field: wordsOf(field.replace(start, name)),
      ...(from !== undefined && { from }),
      ...(to !== undefined && { to }),
    };
  });
}

/** `UpdateConfig.FailureAction` as `update_config.failure_action`. The user's own keys stay as they are. */
function wordsOf(path: string): string {
  const [, own = "", users = ""] =
    /^(.*?(?:(?:environment|Labels|Options|DriverOpts|Sysctls)\.|\[|$))(.*)$/s.exec(path) ?? [];
  return `${own.replace(/([a-z])([A-Z])/g, "$1_$2").toLowerCase()}${users}`;
}

/** The value of a label or an option without its credentials, such as the password among the options of a mount. */
export function optionText(key: string, value: string): string {
  if (saysCredential(key)) return "(hidden)";
  return value.replace(/(?<=^|,)([\w.-]+)=[^,]*/g, (all, name) => (saysCredential(name) ? `${name}=(hidden)` : all));
}

function valueText(path: string, value: string): string {
  const usersKey = /(?:Labels|Options|DriverOpts)\.(.*)/.exec(path)?.[1];
  if (path.includes(".Env.")) return "(hidden)";
  if (usersKey !== undefined) return optionText(usersKey, value);
  if (!/^\d+$/.test(value)) return value;
  if (/(?:Delay|Monitor|Window|Period|Interval|Timeout)$/.test(path)) return `${Number(value) / 1e9}s`;
  if (path.endsWith("NanoCPUs")) return `${Number(value) / 1e9} CPUs`;
  return path.endsWith("Bytes") ? bytesText(Number(value)) : value;
}
