import { spawnSync } from "node:child_process";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { beforeAll, expect, test } from "vitest";
import { handedOut, libraryPage } from "../../../release/docs/library.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { folderOf, releases, root } from "../releases.ts";
import { readSurface } from "./surface.ts";
import type { Shape, TypeSurface } from "./types.ts";

const [, pattern = "missing"] = /## Interfaces that only belt.*?```ts\n(.*?)```/s.exec(libraryPage()) ?? [];

const identifier = (name: string): string => name.replace(/\W/g, "_");

/** A recorded type as TypeScript. Types of other packages stay unresolved, which a declaration file may do. */
function typeText(shape: Shape): string {
  if (typeof shape === "string") return shape.startsWith("#") ? identifier(shape.slice(1)) : shape;
  if (!Array.isArray(shape)) {
    const members = Object.entries(shape).flatMap(([key, one]) => {
      if (key.endsWith("()")) return one.slice(1).map((each) => `${key.slice(0, -2)}${typeText(each)}`);
      return `${key === "[]" ? "[key: string]" : key.replace(/^[^?]+/, '"$&"')}: ${typeText(one)}`;
    });
    return `{ ${members.join("; ")} }`;
  }
  const [kind, ...parts] = shape;
  const [first, ...rest] = parts.map(typeText);
  if (kind === "|" || kind === "?") return [first, ...rest].join(" | ");
  if (kind !== "=>") return `${identifier(kind)}${first ? `<${[first, ...rest]}>` : ""}`;
  return `(${rest.map((text, index) => `p${index}${parts[index + 1][0] === "?" ? "?" : ""}: ${text}`)}): ${first}`;
}

function declarations({ types }: TypeSurface, gained = {}): string {
  return Object.entries(types)
    .map(([name, shape]) => [identifier(name), typeText(handedOut.includes(name) ? { ...shape, ...gained } : shape)])
    .map(([name, text]) => `export type ${name} = ${text};\n`)
    .join("");
}

const grown = (release: string): string => `${release}-with-new-members`;

/** The compiler's errors, each after `LIBRARY/PROGRAM.ts`. */
let errors: readonly string[];
const errorsIn = (library: string, program: string) =>
  errors.filter((one) => one.startsWith(`${library}/${program}.ts`));

beforeAll(async () => {
  await using project = await temporaryFolder();
  const write = async (name: string, text: string) => {
    await mkdir(path.dirname(path.join(project.path, name)), { recursive: true });
    await writeFile(path.join(project.path, name), text);
  };
  for (const release of releases) {
    const { library } = await readSurface(path.join(folderOf(release), "surface"));
    const members = Object.keys(library.types["Cluster"]).map((key) => `"${key.replace("?", "")}": 0 as never`);
    for (const [name, gained] of [[release], [grown(release), { gained: "string" }]]) {
      await write(`${name}/node_modules/beltkit/index.d.ts`, declarations(library, gained));
      await write(`${name}/node_modules/beltkit/package.json`, '{ "types": "index.d.ts" }');
      await write(`${name}/whole.ts`, `export const cluster: import("beltkit").Cluster = { ${members} };`);
    }
  }
  for (const name of ["today", ...releases, ...releases.map(grown)]) {
    await write(`${name}/documented.ts`, pattern);
    await write(`${name}/mistaken.ts`, pattern.replace('"shop"', "1").replace("changes", "chances"));
  }
  await mkdir(path.join(project.path, "today/node_modules"));
  await symlink(root, path.join(project.path, "today/node_modules/beltkit"));
  await write("package.json", '{ "type": "module" }');
  const compilerOptions = { paths: {}, typeRoots: [path.join(root, "node_modules/@types")] };
  await write(
    "tsconfig.json",
    JSON.stringify({ extends: path.join(root, "tsconfig.json"), compilerOptions, include: ["*/*.ts"] }),
  );
  const { stdout } = spawnSync(path.join(root, "node_modules/.bin/tsc"), { cwd: project.path, encoding: "utf8" });
  errors = stdout.split(/\n(?! )/).filter(Boolean);
  expect(errors.filter((one) => !/^[\w-]+\/\w+\.ts/.test(one))).toEqual([]);
});

test.each(["today", ...releases, ...releases.map(grown)])(
  "the reference's test double compiles against the types of %s, and mistakes in it do not",
  (library) => {
    expect(errorsIn(library, "documented")).toEqual([]);
    expect(errorsIn(library, "mistaken")).toEqual([
      expect.stringContaining("'number'"),
      expect.stringContaining("'chances'"),
    ]);
  },
);

test.each(releases)("a double with every member of %s stops compiling once there is another", (release) => {
  expect(errorsIn(release, "whole")).toEqual([]);
  expect(errorsIn(grown(release), "whole")).toEqual([expect.stringContaining("gained")]);
});
