import path from "node:path";
import type { ESTree } from "rolldown/utils";
import { type Declaration, Source } from "./declarations.ts";
import { anchorOf, code } from "./markdown.ts";

const root = path.resolve(import.meta.dirname, "../..");

const intro = `# Library reference

Everything that the package exports, written from its sources by \`npm run docs\`. For an introduction, see
[Pipelines and scripts](../pipelines.md#the-library); for deprecated names, [Compatibility](compatibility.md#deprecated-names).`;

/** The named unions to which a release may add members. The tests of the promises fail if another one grows. */
export const growingUnions: readonly string[] = [
  "BeltEvent",
  "ChangeAction",
  "ErrorCode",
  "FileEdit",
  "ForwardEvent",
  "JudgedChange",
  "NodeState",
  "OpenOptions",
  "Phase",
  "RecoveryAction",
  "Risk",
  "RolloutState",
  "Rung",
  "SettingsPart",
  "SwarmHealth",
];

const growth = `## Unions that grow

A release may add members to ${growingUnions.map(code).join(", ")}, and to unions of strings that have no name, such as
\`Finding["kind"]\`. The same values appear in JSON. No member is ever removed, and the other unions stay as they are.

So give a \`switch\` a \`default\` that does not assert \`never\`, and make a table \`Partial\`:

\`\`\`ts
import type { BeltEvent, Phase } from "beltkit";

const titles: Partial<Record<Phase, string>> = { create: "Creating", join: "Joining" };

export function describe(event: BeltEvent): string | undefined {
  switch (event.event) {
    case "phase-started":
      return \`\${titles[event.phase] ?? event.phase}: \${event.machine}\`;
    case "finished":
      return event.outcome;
    default:
      return undefined;
  }
}
\`\`\``;

/** The interfaces that programs get from belt and at most pass back. The tests of the promises let these gain required members. */
export const handedOut: readonly string[] = [
  "Access",
  "Backups",
  "Cluster",
  "ClusterFile",
  "ClusterSpec",
  "Disks",
  "Engine",
  "KeysAtRest",
  "Machines",
  "Nodes",
  "Overview",
  "Plan",
  "Rotation",
  "ScalePlan",
  "Services",
  "Stacks",
  "State",
  "SwarmService",
  "SwarmTask",
  "TaskForward",
  "Tasks",
  "Volumes",
  "Watch",
  "Workspace",
];

const doubles = `## Interfaces that only belt implements

Programs get these from belt, and at most pass them back: ${handedOut.map(code).join(", ")}.

A release may add required members to them, and to those of their parts and results that the package does not export, such as
\`Engine["swarm"]\`. Other exported types gain only optional members. That covers options, and all that a plug-in implements or receives.

So a test double that lists every member, or a class with \`implements Cluster\`, may stop compiling. Write only the members that your test
uses. Their names and types are still checked:

\`\`\`ts
import type { Cluster, Plan } from "beltkit";

function double<T>(members: Partial<T>): T {
  return members as T;
}

export const cluster: Cluster = double<Cluster>({
  name: "shop",
  plan: async () => double<Plan>({ changes: [] }),
});
\`\`\`

Give such a double only to your own code: belt's functions may use any member.`;

const [main, conformance] = ["src/index.ts", "src/conformance/index.ts"];

/** A declaration under the name that programs use. */
type Named = readonly [name: string, declaration: Declaration];

/** The page about the library: its exports, and the types that those mention. */
export function libraryPage(): string {
  const exportsOf = (file: string): readonly Named[] => sorted([...Source.at(path.join(root, file)).exports()]);
  const [own, suite] = [exportsOf(main), exportsOf(conformance)];
  const isType = ([, { node }]: Named): boolean => node.type.startsWith("TS");
  const parts: readonly (readonly [title: string, about: string, entries: readonly Named[]])[] = [
    ["Functions and classes", "Import these from `beltkit`.", own.filter((one) => !isType(one))],
    ["Types", "Import these from `beltkit` with `import type`.", own.filter(isType)],
    ["Conformance suite", "Import these from `beltkit/conformance`.", suite],
    [
      "Supporting types",
      "The declarations above mention these; they are not exported.",
      supporting([...own, ...suite]),
    ],
  ];
  const anchors = anchorsOf(parts.flatMap(([, , entries]) => entries));
  const link = ([name, declaration]: Named): string => `[${name}](#${anchors.get(declaration)})`;
  const entry = ([name, declaration]: Named): string => {
    const mentioned = mentionedBy(declaration).map((one) => link([one.name, one]));
    return [
      `### ${name}`,
      ...(name === "ErrorCode"
        ? ["A union of strings: see [error codes](errors.md)."]
        : [prose(declaration.source.docBefore(declaration.start)), `\`\`\`ts\n${signatureOf(declaration)}\n\`\`\``]),
      mentioned.length === 0 ? "" : `See ${mentioned.join(", ")}.`,
    ]
      .filter((part) => part !== "")
      .join("\n\n");
  };
  const sections = parts.flatMap(([title, about, entries]) => [
    `## ${title}`,
    about,
    entries.map(link).join(" · "),
    ...entries.map(entry),
  ]);
  return `${[intro, growth, doubles, ...sections].join("\n\n")}\n`;
}

/** The declarations that these mention, directly or through others, without themselves. */
function supporting(exported: readonly Named[]): readonly Named[] {
  const known = new Set(exported.map(([, declaration]) => declaration));
  const all = new Set(known);
  for (const declaration of all) for (const one of mentionedBy(declaration)) all.add(one);
  return sorted([...all.difference(known)].map((one) => [one.name, one]));
}

/** The types of this project that a declaration's signature names. */
function mentionedBy(declaration: Declaration): readonly Declaration[] {
  const bare = signatureOf(declaration).replace(/\/\*[\s\S]*?\*\/|\/\/.*|"[^"]*"/g, "");
  const names = new Set(bare.match(/(?<![.\w])[A-Z]\w+|(?<=\(typeof )\w+/g));
  return [...names].flatMap((name) => declaration.source.resolve(name) ?? []).filter((one) => one !== declaration);
}

/** A declaration as its users see it: without bodies and private members. */
function signatureOf({ node, source }: Declaration): string {
  const text = (start: number, end: number): string => source.text.slice(start, end).trim();
  switch (node.type) {
    case "TSInterfaceDeclaration":
    case "TSTypeAliasDeclaration":
      return text(node.start, node.end);
    case "VariableDeclarator": {
      const isValue = node.init?.type === "Literal" || node.init?.type === "TSAsExpression";
      return `const ${text(node.start, isValue ? node.end : node.id.end)};`;
    }
    case "ClassDeclaration":
    case "ClassExpression": {
      const members = node.body.body.flatMap((member) => memberLines(member, source));
      return [`${text(node.start, node.body.start)} {`, ...members, "}"].join("\n");
    }
    default:
      return `${text(node.start, node.body?.start ?? node.end).replace(/^async /, "")};`;
  }
}

function memberLines(member: ESTree.ClassElement, source: Source): readonly string[] {
  if (member.type !== "MethodDefinition" && member.type !== "PropertyDefinition") return [];
  if (member.computed || member.key.type === "PrivateIdentifier" || member.accessibility === "private") return [];
  const end = member.type === "MethodDefinition" ? (member.value.body?.start ?? member.end) : member.end;
  const doc = source.docBefore(member.start).replaceAll("\n", " ");
  const signature = source.text.slice(member.start, end).replace(/[;\s]*$/, ";");
  return [...(doc === "" ? [] : [`  /** ${doc} */`]), `  ${signature}`];
}

/** A doc comment as Markdown: each tag begins a paragraph. */
function prose(doc: string): string {
  return doc
    .replace(/\{@link ([^}]+)\}/g, (_, name: string) => code(name))
    .replace(/\s*@param (\w+)/g, (_, name: string) => `\n\n${code(name)}:`)
    .replace(
      /\s*@(throws|returns|deprecated)\b/g,
      (_, tag: string) => `\n\n**${tag[0]?.toUpperCase()}${tag.slice(1)}**`,
    )
    .replace(/^ +/gm, "")
    .trim();
}

/** The anchors of the entries' headings: one that repeats gets a number. */
function anchorsOf(entries: readonly Named[]): ReadonlyMap<Declaration, string> {
  const counts = new Map<string, number>();
  return new Map(
    entries.map(([name, declaration]) => {
      const anchor = anchorOf(name);
      const count = counts.get(anchor) ?? 0;
      counts.set(anchor, count + 1);
      return [declaration, count === 0 ? anchor : `${anchor}-${count}`];
    }),
  );
}

function sorted(entries: readonly Named[]): readonly Named[] {
  return entries.toSorted(([one], [other]) => one.localeCompare(other, "en"));
}
