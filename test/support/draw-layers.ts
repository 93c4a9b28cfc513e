import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { importsOf } from "./imports.ts";

const root = path.join(import.meta.dirname, "../..");
const page = path.join(root, "ARCHITECTURE.md");
const [begin, end] = ["```mermaid\n", "```\n"];

/** The layers of `src/` and the capabilities in `src/ops/`, with the arrows between them: those that follow from others are left out. */
export function picture(): string {
  const arrows = arrowsBetween();
  const follows = (from: string, to: string): boolean =>
    [...(arrows.get(from) ?? [])].some((over) => over !== to && reaches(arrows, over, to));
  const lines = [...arrows].flatMap(([from, all]) =>
    [...all].filter((to) => !follows(from, to)).map((to) => `  ${from} --> ${to}`),
  );
  return `flowchart TD\n${lines.sort().join("\n")}\n`;
}

/** The picture that a page has. */
export function pictureIn(text: string): string {
  const from = text.indexOf(begin) + begin.length;
  return text.slice(from, text.indexOf(end, from));
}

type Arrows = ReadonlyMap<string, ReadonlySet<string>>;

function arrowsBetween(): Arrows {
  const src = path.join(root, "src");
  const files = readdirSync(src, { recursive: true, encoding: "utf8" }).filter((file) => /\/.*\.ts$/.test(file));
  const arrows = new Map<string, Set<string>>();
  for (const file of files) {
    const from = placeOf(file);
    const targets = importsOf(readFileSync(path.join(src, file), "utf8")).filter((target) => target.startsWith("."));
    for (const to of targets.map((target) => placeOf(path.join(path.dirname(file), target))))
      if (to !== from) arrows.set(from, (arrows.get(from) ?? new Set()).add(to));
  }
  return arrows;
}

/** A layer such as `ssh`, or a capability such as `drain`. */
function placeOf(file: string): string {
  const [layer = "", capability = ""] = file.split("/");
  return layer === "ops" ? capability : layer;
}

function reaches(arrows: Arrows, from: string, to: string): boolean {
  return from === to || [...(arrows.get(from) ?? [])].some((next) => reaches(arrows, next, to));
}

if (process.argv[1] === import.meta.filename) {
  const text = readFileSync(page, "utf8");
  writeFileSync(page, text.replace(begin + pictureIn(text), begin + picture()));
}
