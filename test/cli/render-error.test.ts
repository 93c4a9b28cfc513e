import { describe, expect, it } from "vitest";
import { renderError } from "../../src/cli/render/error.ts";
import { specInvalid } from "../../src/config/read/problems.ts";
import { BeltError } from "../../src/util/errors.ts";

const width = 80;
const style = { paint: (_: string, text: string) => text, debug: false, width };

describe("an error on a terminal of 80 columns", () => {
  it("is wrapped between words, and leaves a command in one piece", () => {
    const words = "this would remove every machine of the group workers, which tasks still use for their volumes";
    const command = `belt scale 'workers=node[1:5]' --replace-all --allow-data-loss --force --no-file --yes`;
    const hint = `Keep at least one of the machines that exist, since each of them has data, or type: ${command}`;
    expect(renderError(new BeltError("guard.removal", words, { hint }), style)).toBe(
      [
        "belt: this would remove every machine of the group workers, which tasks still",
        "use for their volumes",
        "next: Keep at least one of the machines that exist, since each of them has data,",
        "or type:",
        `${command}\n`,
      ].join("\n"),
    );
  });

  it.each([10, 60, 150, 290])("has the caret below its place in a long line of the file, at column %i", (column) => {
    const lineText = `${"a: 1, ".repeat(50).slice(0, column - 1)}!${"b: 2, ".repeat(50)}`.slice(0, 300);
    const problem = { file: "cluster.yml", line: 3, column, key: "groups", message: "is not right", lineText };
    const [, , line = "", caret = ""] = renderError(specInvalid([problem]), style).split("\n");
    expect(line.indexOf("!")).toBe(caret.indexOf("^"));
    expect(line.length).toBeLessThanOrEqual(width);
  });

  it("is left alone where there is no terminal", () => {
    const words = "word ".repeat(40).trim();
    expect(renderError(new BeltError("timeout", words), { ...style, width: undefined })).toBe(`belt: ${words}\n`);
  });
});
