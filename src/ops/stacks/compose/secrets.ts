import type { PlacedEntry } from "../../../config/placed-yaml.ts";
import { nameOf } from "../../../swarm/stacks/spec.ts";
import { randomHex } from "../../../util/random.ts";
import { Secret } from "../../../util/secret.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { standInFolder } from "./client.ts";
import type { Recorded } from "./recorder.ts";
import { entriesOf, placesIn, type Source, type Sources } from "./sources.ts";
import { substitute } from "./substitute.ts";

/** The `environment` of a secret or a config. */
interface FromVariable {
  readonly isSecret: boolean;
  readonly value: Secret | undefined;
  /** What to say if there is no value, with its file and line. */
  readonly lack: string;
}

/** By the content of their stand-ins. */
type FromVariables = ReadonlyMap<string, FromVariable>;

/**
 * Gives each secret and config with `environment`, which the client refuses, a stand-in as its `file`. The client then names and
 * merges them like all others, and no value is written to a disk.
 */
export async function withStandIns(
  sources: Sources,
): Promise<{ readonly sources: Sources; readonly taken: FromVariables }> {
  const taken = new Map<string, FromVariable>();
  const lookUp = (name: string) => sources.variables.get(name);
  const files: Source[] = [];
  for (const file of sources.files) {
    let [text, at] = ["", 0];
    for (const { entry, section, name, written } of await environmentsIn(file)) {
      const [start = 0, end = 0] = entry.range;
      if (start < at) continue; // shared through an anchor
      const value = lookUp(substitute(name, written, lookUp).value);
      // Named as it is written: after `environment: ${PASSWORD}`, the name is the password.
      const variable = written.includes("$") ? `the variable whose name is the value of ${written}` : written;
      const standIn = randomHex(16);
      taken.set(standIn, {
        isSecret: section === "secrets",
        value: value && !isSealed(value) ? new Secret(value) : undefined,
        lack: `${file.name}:${entry.line}: ${section}.${name} needs ${variable}, which is ${value ? "still encrypted: run belt under sops exec-env" : value === "" ? "empty" : "not set"}`,
      });
      const sameLines = file.text?.slice(start, end).replace(/[^\r\n]/g, " ");
      text += `${file.text?.slice(at, start)}file: "\${${standInFolder}}/${standIn}"${sameLines}`;
      at = end;
    }
    files.push(at === 0 ? file : { ...file, text: text + file.text?.slice(at), isEdited: true });
  }
  return { sources: { ...sources, files, standIns: [...taken.keys()] }, taken };
}

/** In the order of the text. One beside another source is left for the client to refuse. */
async function environmentsIn(file: Source) {
  const mayHave = file.text?.includes("environment") && /secrets|configs/.test(file.text);
  const root = mayHave ? (await placesIn(file))?.root : undefined;
  const isOtherSource = ({ key, value }: PlacedEntry): boolean =>
    ["file", "driver", "external"].includes(key) && !(value.kind === "text" && value.text === "false");
  const found = ["secrets", "configs"].flatMap((section) =>
    entriesOf(root, section).flatMap(({ key: name, value }) => {
      const entry = entriesOf(value).find(({ key }) => key === "environment");
      if (entry?.value.kind !== "text" || entry.value.text === "" || entriesOf(value).some(isOtherSource)) return [];
      return { entry, section, name, written: entry.value.text };
    }),
  );
  return found.sort((a, b) => (a.entry.range[0] ?? 0) - (b.entry.range[0] ?? 0));
}

/** The secrets' values, except those that are too short to be told from other text. */
export function valuesToHide(taken: FromVariables): readonly string[] {
  const values = [...taken.values()].flatMap(({ isSecret, value }) => (isSecret && value ? value.reveal() : []));
  return values.filter((value) => value.length >= 4);
}

/** A line for each variable that is unset, empty or encrypted. With the client's objects, without those that a later file overrides. */
export function missingValues(taken: FromVariables, objects?: readonly Recorded[]): readonly string[] {
  const used = new Set(objects?.map(contentOf) ?? taken.keys());
  return [...taken].flatMap(([standIn, { value, lack }]) => (used.has(standIn) && !value ? lack : []));
}

/** Puts the values in place of their stand-ins. */
export function withValues(objects: readonly Recorded[], taken: FromVariables): readonly Recorded[] {
  return objects.map((one) => {
    const value = taken.get(contentOf(one))?.value;
    return value ? { ...one, spec: { ...one.spec, Data: Buffer.from(value.reveal()).toString("base64") } } : one;
  });
}

/** A value that sops has encrypted, in any of its formats. */
const bySops = /ENC\[AES256_GCM,data:[\w+/=]*,iv:[\w+/=]+,tag:[\w+/=]+,type:\w+\]/;

/** Nobody can decrypt a single value without the rest of its file. */
function isSealed(value: string): boolean {
  return bySops.exec(value)?.[0] === value;
}

/** Only a warning: the application may decrypt its secret itself. */
export function sopsWarnings(objects: readonly Recorded[]): readonly string[] {
  return objects
    .filter((one) => bySops.test(one.kind === "service" ? JSON.stringify(one.spec) : contentOf(one)))
    .map(({ kind, spec }) =>
      visibleLine(
        `${kind === "service" ? "A value of the" : "The"} ${kind} ${nameOf(spec)} is still encrypted with sops, and services get it that way. Decrypt it first: with sops decrypt for a file, or sops exec-env for variables.`,
      ),
    );
}

function contentOf({ spec }: Recorded): string {
  return Buffer.from(String(spec["Data"] ?? ""), "base64").toString();
}
