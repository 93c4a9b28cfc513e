import { expect, it } from "vitest";
import { parseCall } from "../../../src/cli/arguments/parse.ts";
import { findCommand, program } from "../../../src/cli/program.ts";
import { seed, seeded } from "../../support/seeded.ts";
import { wordsOf } from "../checker/advice.ts";
import { fillIn } from "./choose.ts";
import { commands, down, leftOut } from "./commands.ts";

const random = seeded(seed);
const nothing = { machines: {}, answers: { api: [], db: [] } };
const drawn = [...Object.values(commands).flat(), down].flatMap((text) =>
  Array.from({ length: 30 }, () => fillIn(text.split(": ").at(-1), nothing, random)),
);
const lines = [...new Set(drawn)];

// The tests of dry runs prove that exactly the commands that change something take --dry-run.
it("has either a step or a reason for each command that changes something", async () => {
  const changing = ["ssh", "exec", "docker"];
  for (const { name, load } of program)
    if ((await load()).options?.some(({ flags }) => flags === "--dry-run")) changing.push(name);
  const steps = new Set(lines.map((line) => findCommand(wordsOf(line)).entry.name));
  expect([...steps, ...Object.keys(leftOut)].sort()).toEqual(changing.sort());
});

it("has only steps that belt can parse", async () => {
  for (const line of lines) {
    const { entry, rest } = findCommand(wordsOf(line));
    const call = { entry, definition: await entry.load(), leading: [], hosts: [], args: rest };
    expect(() => parseCall(call), line).not.toThrow();
  }
});
