/**
 * Draws `docs/images/up.svg`: runs `belt up` and a look at its swarm in a terminal of this host, and draws what it shows in the end.
 * `npm run docs:picture`, as root; it takes the cluster down again.
 */
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { type Span, screenOf } from "./terminal.ts";

const root = path.resolve(import.meta.dirname, "../..");
const belt = `${process.execPath} ${path.join(root, "dist/bin.js")}`;
const lines = ["belt up --yes", "belt docker node ls"];
const [columns, charWidth, lineHeight, margin] = [116, 8.43, 20, 20];

/** What a terminal with so many columns gets from the commands, each after a prompt. */
async function record(folder: string): Promise<string> {
  const shown = lines.map((line) => `printf '\\033[2m$\\033[0m ${line}\\n'; ${line}; echo`);
  const script = `belt() { ${belt} "$@"; }; stty cols ${columns} rows 50; ${shown.join("; ")}`;
  const env = { ...process.env, CI: "", TERM: "xterm-256color", BELT_HOME: path.join(folder, ".belt") };
  const { stdout } = await promisify(execFile)("script", ["-qec", script, "/dev/null"], {
    cwd: folder,
    env: { ...env, SHELL: "/bin/bash" },
  });
  return stdout;
}

/** The picture of a screen, on a ground of its own. */
function draw(screen: readonly (readonly Span[])[]): string {
  const [width, height] = [Math.ceil(columns * charWidth + 2 * margin), screen.length * lineHeight + 2 * margin];
  const rows = screen.map((spans, index) => {
    const y = margin + (index + 0.75) * lineHeight;
    return `<text x="${margin}" y="${y}">${spans.map(drawSpan).join("")}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img">
<title>${lines.join(", ")}</title>
<style>
text { font: 14px ui-monospace, "DejaVu Sans Mono", Menlo, Consolas, monospace; fill: #d6deeb; white-space: pre }
.s1 { font-weight: 700 } .s2 { fill: #8796a5 } .s31 { fill: #ff7b72 } .s32 { fill: #7ee787 } .s33 { fill: #e3b341 } .s36 { fill: #79c0ff }
</style>
<rect width="100%" height="100%" rx="8" fill="#11171f"/>
${rows.join("\n")}
</svg>
`;
}

function drawSpan({ text, styles }: Span): string {
  const escaped = text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
  return styles.length === 0
    ? escaped
    : `<tspan class="${styles.map((one) => `s${one}`).join(" ")}">${escaped}</tspan>`;
}

const folder = await mkdtemp(path.join(tmpdir(), "quickstart-"));
try {
  await mkdir(path.join(folder, ".belt"), { mode: 0o700 });
  const output = await record(folder);
  await mkdir(path.join(root, "docs/images"), { recursive: true });
  await writeFile(path.join(root, "docs/images/up.svg"), draw(screenOf(output, columns)));
} finally {
  const words = [path.join(root, "dist/bin.js"), "down", "quickstart", "--yes"];
  await promisify(execFile)(process.execPath, words, { cwd: folder });
  await rm(folder, { recursive: true });
}
