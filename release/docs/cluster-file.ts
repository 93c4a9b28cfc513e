import { allKeys, fileSection, type Key, type Section, typeOf } from "../../src/config/explain/keys.ts";
import { defaultText, inlineYaml } from "../../src/config/explain/yaml.ts";
import { fullSchema } from "../../src/core/load-spec.ts";
import { providers } from "../../src/providers/registry.ts";
import { anchorOf, code, table } from "./markdown.ts";

const intro = `# Keys of the cluster file

Every key of \`cluster.yml\`. In paths, \`NAME\` stands for a name that you choose, and \`[]\` for each item of a list. A duration is
written like \`30s\`, \`5m\`, \`6h\` or \`90d\`.

\`belt explain KEY\` prints one of these entries in the terminal, and \`belt explain SECTION\` prints a section as commented YAML.
\`belt schema\` prints all keys as a JSON Schema, for completion and checks in an editor.
`;

/** The page about every key of the cluster file, from the same data as `belt explain`. */
export async function clusterFilePage(): Promise<string> {
  const file = fileSection(await fullSchema(providers));
  const sections = allKeys(file).flatMap(({ section, meaning }) =>
    section ? [`## ${code(section.path)}\n\n${meaning}\n\n${keyTable(section)}`] : [],
  );
  return `${intro}\n${[`## The whole file\n\n${keyTable(file)}`, ...sections].join("\n\n")}\n`;
}

function keyTable({ keys }: Section): string {
  return table(["key", "type", "default", "meaning", "example"], keys.map(row));
}

function row(key: Key): readonly string[] {
  const { name, schema, section, isRequired, meaning, example } = key;
  return [
    section ? `[${code(name)}](#${anchorOf(section.path)})` : code(name),
    typeOf(schema, code),
    isRequired ? "required" : (defaultText(key, code) ?? ""),
    meaning,
    section ? "" : code(inlineYaml(example)),
  ];
}
