import { expect, it } from "vitest";
import { belt } from "../../cli/fakes.ts";
import { adviceAfter } from "../steps/repair.ts";
import { printedCommands, unknownWords } from "./advice.ts";

it.each([
  ["Run `belt up` to continue, or remove it with: belt rm node1", ["up", "rm node1"]],
  ["  fix: belt swarm demote mg1 && belt swarm promote mg1", ["swarm demote mg1", "swarm promote mg1"]],
  ["Start them: belt start 'mg1,node[1:2]'. Then run belt up again.", ["start 'mg1,node[1:2]'", "up"]],
  ["mg1 would stay locked: belt does not have the unlock key", []],
  ["node2 is stopped: powered off with belt stop\n  fix: belt up", ["up"]],
  ["belt's last change before that: belt restart node1 --engine, by root\n  fix: belt doctor", ["doctor"]],
])("finds the commands in: %s", (output, commands) => {
  expect(printedCommands(output)).toEqual(commands);
});

it.each([
  ["rm node1 --copy-volumes --yes", []],
  ["ssh node1 -- ss -tlnp", []],
  ["docker node rm --force x", []],
  ["stop node1 --copy-volumes", ["--copy-volumes"]],
  ["volume copy data", ["volume copy"]],
])("checks against belt's help: %s", async (line, unknown) => {
  expect(await unknownWords(line, async (command) => (await belt(["help", ...command.split(" ")])).stdout)).toEqual(
    unknown,
  );
});

it.each([
  ["remove mg[1,3] (not in the cluster file)", ["up --allow-remove"]],
  ["replace node1 (size 1gb, not 2gb)", []],
])("confirms only removals when up would %s", (change, advice) => {
  const output = `belt: this would ${change}; nothing was changed\nnext: Confirm with --allow-remove, or change the cluster file.\n`;
  expect(adviceAfter({ command: { line: "up", code: 4, output, advice: [] }, checks: [] })).toEqual(advice);
});

it.each([
  [["up", "swarm activate node1"], ["up"]],
  [["swarm activate node1"], ["swarm activate node1"]],
])("repeats a rejected command only if its error names no other step: %j", (lines, expected) => {
  const command = { line: "swarm activate node1", code: 2, output: "", advice: lines.map((line) => ({ line })) };
  expect(adviceAfter({ command, checks: [] })).toEqual(expected);
});
