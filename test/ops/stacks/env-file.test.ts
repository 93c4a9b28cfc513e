// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the variables of env files
import { describe, expect, it } from "vitest";
import { readEnvFile } from "../../../src/ops/stacks/compose/env-file.ts";

const read = (text: string) => readEnvFile("f", text, { above: (name) => ({ SHELL_SET: "shell" })[name] });

describe("an env file", () => {
  it.each([
    ["A=a#b", "a#b"],
    ["A=a # note", "a"],
    ["# note\r\n\r\nexport A = a \r\n", "a"],
    ["A: a: b", "a: b"],
    ["Größe=1\n9[x].y-z=2\nA=é😀", "é😀"],
    ["A='$b \"c\" \\n' # note", '$b "c" \\n'],
    ["A='it\\'s'", "it's"],
    ['A="one\ntwo\\n\\"\\$x\\\\b"', 'one\ntwo\n"$x\\b'],
    ["B=b\nA=$B ${B} ${C:-c} $$ 5$", "b b c $ 5$"],
    ["B=b\nA=${NOT_SET:-${ALSO_NOT-${B}}} ${B}", "b b"],
    ["B=\nA=${B-x}|${B:-x}|${B+y}|${B:+y}|${B?z}", "|x|y||"],
    ['A=${NOT_SET:-{"a":1}}', '{"a":1}'],
    ["SHELL_SET=file\nA=${SHELL_SET:?must-be-set}", "shell"],
    ["A=a\nA\n", "a"],
    ["A=", ""],
    ["A", undefined],
    ['B="b" A="a"', "a"],
    ["A='one\\'\ntwo'", "one'\ntwo"],
    ["A=${NOT_SET:-a\t#b}", "a\t#b"],
    ['A="${NOT_SET:-\\"a\\"}"', '"a"'],
    ["export = a\nA=$export", "a"],
  ])("reads %j", (text, value) => {
    const { variables, warnings } = read(text);
    expect([variables.get("A")?.value, variables.get("A")?.loss, warnings]).toEqual([value, undefined, []]);
  });

  it.each([
    ["A= # hush", "", /comment/],
    ["A= # as in ${...}", "", /comment/],
    ["A=a\t# hush $NOT_SET", "a", /comment/],
    ['A="C:\\bin\\apps\\files\\var\\0101"', "C:\\bin\\apps\\files\\var\\0101", /backslash/],
    ['A="${NOT_SET:-C:\\temp}"', "C:\\temp", /backslash/],
    ['A="$\\$hush"', "$$hush", /backslash/],
    ['A="hush\r\nhush"\r', "hush\nhush", /carriage returns/],
    ["A='hush\r\nhush'\r", "hush\nhush", /carriage returns/],
    ["A='hush\\'\n# it's", "hush\\", /closing quote/],
    ["A='C:\\data\\'\nB='b'", "C:\\data\\", /closing quote/],
  ])("reads %j as its author meant, and warns by its line, without the value", (line, value, warning) => {
    const { variables, warnings } = read(`B="b\nb"\n${line}\n`);
    expect(variables.get("A")?.value).toBe(value);
    expect(warnings.join()).toMatch(warning);
    expect(warnings.join()).toMatch(/^f:3: Docker Compose reads A differently(?!.*hush)/);
  });

  it.each(['A="hush', "A='hush' hush!", "hush hush", "A=hush${", "A=${NOT_SET:?hush}", "A=hush\0"])(
    "refuses %j by its line, without the value",
    (line) => {
      expect(() => read(`B=b\n\n${line}\n`)).toThrow(/^f:3: (?!.*hush)/);
    },
  );

  it("refuses values that grow or nest without end", () => {
    expect(() => read(`A=a\n${"A=$A$A\n".repeat(40)}`)).toThrow("too long");
    expect(() => read(`A=${"${B:-".repeat(20_000)}${"}".repeat(20_000)}`)).toThrow("nests too many");
  });
});
