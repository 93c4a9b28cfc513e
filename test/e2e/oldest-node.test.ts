import path from "node:path";
import { expect, it } from "vitest";
import { fetchNodeForHere, oldestNodes } from "../support/other-nodes.ts";
import { endingOf, managersAndWorkers, openRig } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const built = path.resolve(import.meta.dirname, "../../dist/bin.js");

it.each(oldestNodes.slice(0, 1))(
  "makes a swarm on Node.js %s, finds its certificates valid, and shrinks it",
  async (version) => {
    await using folder = await temporaryFolder();
    const node = await fetchNodeForHere(version, path.join(folder.path, "node"));
    await using rig = await openRig("oldest", managersAndWorkers(1), [node, built]);
    const up = await rig.up();
    expect(endingOf(up), up.stderr).toBe("done");
    expect(endingOf(await rig.up())).toBe("unchanged");
    expect((await rig.belt("status")).stdout).toContain("2 of 2 nodes ready");
    expect(endingOf(await rig.belt("scale", "workers=0", "--yes", "--json"))).toBe("done");
  },
);
