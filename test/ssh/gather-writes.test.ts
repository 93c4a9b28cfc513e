import { Writable } from "node:stream";
import { setImmediate as tick } from "node:timers/promises";
import { expect, test } from "vitest";
import { gatherWrites } from "../../src/ssh/connect.ts";

test("what is written in one tick goes out at once, also before the end of the stream", async () => {
  const sent: string[] = [];
  const stream = new Writable({
    writev: (parts, done) => {
      sent.push(parts.map(({ chunk }) => chunk).join(""));
      done();
    },
  });
  gatherWrites(stream);
  for (const part of "abc") stream.write(part);
  await tick();
  expect(sent).toEqual(["abc"]);
  for (const part of "de") stream.write(part);
  stream.end();
  await tick();
  expect(sent).toEqual(["abc", "de"]);
});
