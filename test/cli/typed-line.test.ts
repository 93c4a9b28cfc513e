import { expect, test } from "vitest";
import type { Library } from "../../src/cli/context.ts";
import { belt, fakeLibrary } from "./fakes.ts";

/** What the library is told that the user typed. */
async function told(line: string): Promise<string | undefined> {
  let typed: string | undefined;
  const library = fakeLibrary();
  const trusting: Library["trusting"] = (prompts) => {
    typed = prompts.typed;
    return library;
  };
  await belt(line.split(" "), { library: { trusting } });
  return typed;
}

test.each([
  ["scale workers=5 --yes --cluster shop", "belt scale workers=5"],
  ["--yes rm node[1:2] --force", "belt rm 'node[1:2]' --force"],
  ["upgrade engine --to-version 29.1 node1 --json", "belt upgrade engine node1 --to-version 29.1"],
  ["create 1gb node9 --no-file", "belt create 1gb node9 --no-file"],
  ["recover --lost mg1 --lost mg2", "belt recover --lost mg1 --lost mg2"],
  ["swarm label node1 -- disk=ssd old-", "belt swarm label node1 -- disk=ssd old-"],
  ["swarm label node1 api-token=tiger", undefined],
  ["up --set region=sgp1", undefined],
  ["cluster update engine.version=29", undefined],
])(
  "what was typed is kept for the journal without global options, and not at all if it may have a secret: %s",
  async (line, typed) => {
    expect(await told(line)).toBe(typed);
  },
);
