import { expect, test } from "vitest";
import { everyday, program } from "../../src/cli/program.ts";
import { belt } from "./fakes.ts";

const shown = program.map((entry) => entry.name);

test("the help of belt is as it was agreed", async () => {
  expect((await belt(["--help"])).stdout).toMatchSnapshot();
});

test("the help of belt fits one screen of 80 by 40, and has the everyday commands and every family", async () => {
  const { stdout } = await belt(["--help"], { columns: 80 });
  expect(stdout.trimEnd().split("\n").length).toBeLessThanOrEqual(40);
  const firstWords = shown.filter((name) => name.includes(" ")).map((name) => name.split(" ")[0]);
  expect(everyday.filter((name) => !stdout.includes(`\n  ${name} `))).toEqual([]);
  expect(firstWords.filter((name) => !everyday.includes(name) && !stdout.includes(` ${name} ...`))).toEqual([]);
});

test.each(["help --all", "--help --all"])("belt %s lists every command", async (line) => {
  const { stdout } = await belt(line.split(" "));
  expect(shown.filter((name) => !stdout.includes(`\n  ${name}  `))).toEqual([]);
  expect(stdout).toContain("--wait-for-lock");
});

test.each([
  ["rollback", "stack rollback"],
  ["rollback", "rollout undo"],
  ["stack rollback", "rollout undo"],
  ["evacuate", "swarm drain"],
  ["status", "swarm status"],
  ["plan", "up"],
])("the helps of belt %s and belt %s say when to take the other", async (...pair) => {
  for (const [name, other] of [pair, pair.toReversed()])
    expect((await belt(["help", ...name.split(" ")])).stdout.split("See also:")[1]).toContain(`belt ${other} `);
});

test.each(shown)("the help of belt %s is as it was agreed, with examples, in lines that fit", async (name) => {
  const { stdout } = await belt(["help", ...name.split(" ")]);
  expect(stdout).toMatchSnapshot();
  expect(stdout).toMatch(/Examples:\n {2}\S/);
  expect(Math.max(...stdout.split("\n").map((line) => line.length))).toBeLessThanOrEqual(130);
});

test.each([["", ""], ["help --all", ""], ["swarm", ""], ...shown.map((name) => [name, name])])(
  "on a narrow terminal, the help of belt %s breaks only between words",
  async (words, name) => {
    const examples = (await program.find((entry) => entry.name === name)?.load())?.examples ?? [];
    const commands = examples.map(([command]) => `  ${command}`); // in one piece, to be copied
    const { stdout } = await belt([...words.split(" ").filter(Boolean), "--help"], { columns: 40 });
    expect(stdout.split("\n").filter((line) => line.length > 40 && !commands.includes(line))).toEqual([]);
  },
);

test("every line of the table is a command of its own", () => {
  expect(new Set(program.map((entry) => entry.name)).size).toBe(program.length);
});
