import { mkdir, readFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { blocksOf } from "./page-blocks.ts";
import { runShell } from "./rig.ts";
import { comparable, patternOf } from "./shown-lines.ts";
import { temporaryFolder } from "./temporary.ts";

/** A page of the documentation whose commands are run. */
export interface Page {
  /** Its path from the root of the repository. */
  readonly file: string;
  /** Commands that create what the page assumes. */
  readonly before?: readonly string[];
  /** What runs in place of commands that cannot run in a test as they are printed. */
  readonly instead?: Readonly<Record<string, string>>;
  /** Starts what the page needs outside its folder. */
  readonly open?: () => Promise<AsyncDisposable>;
}

const repository = path.resolve(import.meta.dirname, "../..");
const downAll = "for name in $(belt cluster ls --names); do belt down $name --yes; done";

/** Declares tests that run a page's shell blocks in order, in an empty folder, and compare the output that the page shows. */
export async function describePage({ file, before = [], instead = {}, open }: Page): Promise<void> {
  const blocks = blocksOf(await readFile(path.join(repository, file), "utf8"));
  const asRun = (line: string): string =>
    // Credentials are those of the fakes, and other tests have a cluster called quickstart on this host too.
    (instead[line] ?? (/^export [A-Z_]+=/.test(line) ? "true" : line))
      .replace(/^\.\/belt /, "belt ")
      .replace(/^belt up .*--yes$/, "$& --allow-same-name");

  describe(file, () => {
    let folder: Awaited<ReturnType<typeof temporaryFolder>>;
    let opened: AsyncDisposable | undefined;
    let cwd: string;
    beforeAll(async () => {
      folder = await temporaryFolder();
      cwd = path.join(folder.path, "page");
      await mkdir(path.join(cwd, ".belt"), { recursive: true });
      opened = await open?.();
      for (const line of before) {
        const { code, output } = await runShell(cwd, asRun(line));
        expect(code, output).toBe(0);
      }
    });
    afterAll(async () => {
      const everywhere = `find . -name .belt | while read -r home; do (cd $home/.. && ${downAll}) </dev/null; done`;
      await runShell(folder.path, everywhere);
      await opened?.[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    });

    describe.each(blocks)("$commands.0", ({ commands, shown }) => {
      const printed: string[] = [];

      it.each(commands)("works: %s", async (line) => {
        const where = path.join(folder.path, "cwd");
        const { code, output } = await runShell(cwd, `${asRun(line)}\nended=$?; pwd >${where}; exit $ended`);
        cwd = (await readFile(where, "utf8")).trim(); // `cd` counts for the lines below
        expect(code, output).toBe(0);
        printed.push(...output.split("\n"));
      });

      it.each(shown.filter((line) => !["", "…"].includes(line)))("prints what is shown: %s", (line) => {
        expect(printed.map(comparable).join("\n")).toMatch(patternOf(line));
      });
    });
  });
}
