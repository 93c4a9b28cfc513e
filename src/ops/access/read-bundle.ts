import path from "node:path";
import { setInClusterFile } from "../../config/edit/edit.ts";
import { type Outline, outlineOf } from "../../config/read/parse-spec.ts";
import { isVariable } from "../../config/read/sets.ts";
import { variablesIn } from "../../config/read/variables.ts";
import type { ClusterSpec } from "../../config/types.ts";
import { copiedFrom, parseText } from "../../core/load-spec.ts";
import { isHidden, keyOf, noVariables, paramsOf } from "../../core/variables.ts";
import { isKeyItself } from "../../ssh/keys.ts";
import type { Bundle } from "../../state/bundle.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import type { Given } from "../../state/journal/state.ts";
import { saysCredential } from "../../util/credentials.ts";
import { kindOf } from "../../util/fs/file-contents.ts";
import { quoteArgument } from "../../util/process/shell.ts";

/** The text of a cluster file, and the values that it is read with. */
export interface FileWithValues {
  readonly text: string;
  readonly given: Given;
}

/** A bundle's cluster file as it is used on this host. */
export interface PlacedFile extends FileWithValues {
  /** The content of the files that it copies, by their names in it. */
  readonly files: ReadonlyMap<string, string>;
  /** Its public key files that are neither in the bundle nor on this host. */
  readonly missingKeys: readonly string[];
}

/** The cluster file of a bundle as it was written, with the values that cannot read anything from this environment. */
export function fileOf(bundle: Bundle): FileWithValues {
  const { clusterFile: text, references = [] } = bundle;
  const given = bundle.given ?? noVariables;
  const stored = paramsOf(given, {}).env;
  const { passwords } = outlineIn({ text, given: { ...given, sets: [...given.sets, ...references] } }, {});
  // `up` forgets the value of a credential, and would then take it from the environment.
  const staysStored = (name: string): boolean =>
    Object.hasOwn(stored, name) && !isHidden(name, stored[name], { passwords, env: {} });
  const closed = references.filter((set) => isVariable(keyOf(set)) || variablesIn(set).every(staysStored));
  return { text, given: { ...given, sets: [...given.sets, ...closed] } };
}

/** The variables in a text whose values are not stored. */
export function openVariables(text: string, given: Given): readonly string[] {
  const stored = paramsOf(given, {}).env;
  return variablesIn(text).filter((name) => !Object.hasOwn(stored, name));
}

/** What a cluster file refers to, in an environment. */
export function outlineIn({ text, given }: FileWithValues, env: Dependencies["env"]): Outline {
  return outlineOf({ file: "", text, ...paramsOf(given, env) });
}

/**
 * Fits a bundle's cluster file to this host, and writes nothing. It gets the bundle's name, and the bundle's public keys where this
 * host has none at their paths. Providers, and files that the bundle lacks, are looked for from the working folder.
 */
export async function placeFile(bundle: Bundle, deps: Dependencies): Promise<PlacedFile> {
  let file = fileOf(bundle);
  const outline = outlineIn(file, deps.env);
  if (outline.name !== bundle.name) file = withKey(file, ["name"], bundle.name);
  for (const [name, at] of Object.entries(outline.providerPaths))
    file = withKey(file, ["providers", name], path.resolve(deps.cwd, at));
  const missingKeys: string[] = [];
  for (const [index, name] of outline.publicKeys.entries()) {
    const here = path.resolve(deps.cwd, name.replace(/^~(?=\/)/, deps.homeFolder));
    const isHere = (await kindOf(here)) === "file";
    if (isKeyItself(name) || (isHere && /^~?\//.test(name))) continue;
    const key = ["ssh", "authorizedKeys", String(index)];
    if (bundle.operatorKeys.some((one) => one.index === index)) file = withKey(file, key, operatorKeyFile(index));
    else if (isHere) file = withKey(file, key, here);
    else if (name !== "") missingKeys.push(name);
  }
  const files = new Map<string, string>();
  for (const name of outline.copied) {
    const content = bundle.files?.find((one) => one.name === name)?.text ?? (await copiedFrom(deps.cwd, deps)(name));
    if (content !== undefined) files.set(name, content);
  }
  return { ...file, files, missingKeys };
}

/** Where an operator's public key is put, relative to the imported cluster file. */
export function operatorKeyFile(index: number): string {
  return `operators/${index}.pub`;
}

/** Changes a key where it has its value from: a stored `--set` overrides the file. */
function withKey({ text, given }: FileWithValues, key: readonly string[], value: string): FileWithValues {
  const index = given.sets.findLastIndex((set) => keyOf(set) === key.join("."));
  if (index < 0) return { text: setInClusterFile(text, [[key, value]]), given };
  return { text, given: { ...given, sets: given.sets.with(index, `${key.join(".")}=${value}`) } };
}

/**
 * The machines, providers and swarm of a cluster file, without what it writes to hosts: no file is read, and a credential that is
 * not set gets a stand-in. Never apply the result.
 *
 * @throws BeltError `spec.invalid`, `usage.plugin`
 */
export async function skeletonOf(file: FileWithValues, name: string, deps: Dependencies): Promise<ClusterSpec> {
  const { sets, env } = paramsOf(file.given, deps.env);
  const unset = outlineIn(file, deps.env).unset.filter((one) => file.given.hidden.includes(one) || saysCredential(one));
  const standIns = Object.fromEntries(unset.map((one) => [one, "http://localhost"])); // a valid password, proxy and webhook
  const checked = { file: name, text: file.text, onlyChecked: true };
  return await parseText(checked, sets, { ...deps, env: { ...env, ...standIns } });
}

/** What a bundle does not bring along and another host must supply: a sentence each, with the way to supply it. Pure. */
export function lacksOf(bundle: Bundle, builtIn: readonly string[]): readonly string[] {
  const file = fileOf(bundle);
  const { copied, publicKeys, providers, providerPaths, volumeStore = "" } = outlineIn(file, {});
  const files = [
    ...copied.filter((name) => !bundle.files?.some((one) => one.name === name)),
    ...publicKeys.filter((name, at) => !isKeyItself(name) && !bundle.operatorKeys.some(({ index }) => index === at)),
    ...Object.values(providerPaths),
  ].filter((name) => name !== "");
  const packages = providers.filter((name) => !builtIn.includes(name) && !(name in providerPaths));
  return [
    ...lackingValues(bundle, file),
    ...files.map((name) => `${name} is not included: the file must exist at that path when you import or restore`),
    ...packages.map((name) => `the provider ${name} is not included: npm install beltkit-provider-${name}`),
    ...(volumeStore.startsWith("sftp://")
      ? ["BELT_SFTP_KEY is not included: keep that key, or no volume can be restored"]
      : []),
  ];
}

/** Those of {@link lacksOf} that are variables and `--set` values. Pure. */
export function lackingValues(
  { credentials = {}, references = [] }: Bundle,
  file: FileWithValues,
  env: NodeJS.ProcessEnv = {},
): readonly string[] {
  const isLacking = (text: string) => openVariables(text, file.given).some((name) => !Object.hasOwn(credentials, name));
  const { asked, unset } = outlineIn(file, {});
  const variables = asked.filter((name) => !env[name] && isLacking(`\${${name}}`));
  const sets = references.filter((set) => !file.given.sets.includes(set) && isLacking(set));
  return [
    ...variables.map((name) => {
      const otherwise = unset.includes(name) ? "" : ", or its default is used";
      return `the value of ${name} is not included: set that variable where the cluster is used${otherwise}`;
    }),
    ...sets.map(
      (set) =>
        `a --set value that reads a credential from the environment is not applied automatically: pass --set ${quoteArgument(set)} to belt restore or belt up`,
    ),
  ];
}
