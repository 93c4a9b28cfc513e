import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { laterEndings } from "../exceptions.ts";
import { releases, root } from "../releases.ts";
import { play, type Result, resultFile, scriptFile } from "./play.ts";

/** The releases whose scaling scripts are long tests: they nearly repeat those of 6e4b9a8c and 2787315c, which the gate runs. */
export const scalingRepeats: readonly string[] = ["f00ad0a", "9cd58e40"];

/** Declares tests that run the releases' scripts of this name with today's belt. A script that releases share runs once. */
export function replay(script: string, among: readonly string[] = releases): void {
  for (const sharing of Map.groupBy(among, (release) => scriptFile(release, script)).values())
    test(`the ${script} script of ${sharing.join(", ")} ends as it did then`, async () => {
      await using played = await play(root, sharing[0], script);
      const output = played.outputs.join("\n");
      for (const release of sharing) {
        const recorded: Result = JSON.parse(await readFile(resultFile(release, script), "utf8"));
        const expected = recorded.steps.map((step) => laterEndings[step] ?? step);
        const differing = played.outputs.filter((_, index) => played.steps[index] !== expected[index]);
        if (differing.length > 0) differing.push(await played.taskErrors());
        expect(played.steps, [release, ...differing].join("\n")).toEqual(expected);
        await expect.poll(played.endState, { interval: 1000, message: output }).toEqual(recorded.end);
      }
      // Not recorded: in some releases, it was chance whether a service came back on its data or on a new, empty volume.
      const volumes = await played.volumes();
      expect(volumes, output).toEqual([...new Set(volumes)]);
    });
}
