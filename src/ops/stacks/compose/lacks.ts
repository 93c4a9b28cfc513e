import path from "node:path";
import type { Placed } from "../../../config/placed-yaml.ts";
import type { Reference } from "../../../swarm/stacks/spec.ts";
import { pathExists } from "../../../util/fs/host-files.ts";
import { entriesOf, placesIn, type Sources } from "./sources.ts";
import { asStackReads } from "./variables.ts";

/** A line for each of these external objects that the swarm lacks. */
export type AskSwarm = (externals: readonly Reference[]) => Promise<readonly string[]>;

/** The missing files and external objects of a stack that has no specs. The client stops at the first thing that it misses. */
export async function lacksOf(cwd: string, sources: Sources, askSwarm: AskSwarm): Promise<readonly string[]> {
  const at = (node: Placed | undefined, name: string) => entriesOf(node).find(({ key }) => key === name)?.value;
  const textOf = (node: Placed | undefined): string =>
    node?.kind === "text" ? asStackReads("", node.text, (name) => sources.variables.get(name)).value : "";
  // By what needs them, so that a later file overrides an earlier one.
  const files = new Map<string, { readonly file: string; readonly place: string }>();
  const externals = new Map<string, Reference>();
  const used = new Set<string>();
  for (const source of sources.files) {
    if (source.text === undefined) files.set(source.name, { file: source.name, place: "" });
    const { root } = (await placesIn(source)) ?? {};
    const need = (key: string, node: Placed | undefined, line: number): void => {
      const name = textOf(node);
      const file = path.isAbsolute(name) ? name : path.join(sources.folder, name);
      if (name !== "") files.set(key, { file, place: `${source.name}:${line}: ` });
    };
    const settings = entriesOf(root, "services").flatMap(({ value }) => entriesOf(value));
    for (const entry of settings.filter(({ key }) => key === "env_file"))
      for (const { value, line } of [entry, ...entriesOf(entry.value)]) need(`env_file ${textOf(value)}`, value, line);
    for (const kind of ["network", "secret", "config"] as const) {
      for (const { value: list } of settings.filter(({ key }) => key === `${kind}s`))
        for (const { key, value } of entriesOf(list))
          used.add(`${kind} ${list.kind === "list" ? textOf(at(value, "source") ?? value) : key}`);
      for (const { key, value, line } of entriesOf(root, `${kind}s`)) {
        const [id, external] = [`${kind} ${key}`, at(value, "external")];
        files.delete(id);
        externals.delete(id);
        if (!external || textOf(external) === "false") need(id, at(value, "file"), line);
        else externals.set(id, { kind, name: textOf(at(value, "name") ?? at(external, "name")) || key });
      }
    }
  }
  const lines: string[] = [];
  for (const { file, place } of files.values())
    if (!(await pathExists(path.resolve(cwd, file)).catch(() => true))) lines.push(`${place}there is no file ${file}`);
  const needed = [...externals].flatMap(([id, one]) => (used.has(id) ? one : []));
  return [...lines, ...(needed.length > 0 ? await askSwarm(needed) : [])];
}
