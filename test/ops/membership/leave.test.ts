import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { groupsOf } from "../../support/in-world.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { runInProcess } from "../../support/world/in-process.ts";
import { changeWorld, readWorld } from "../../support/world/state.ts";

it("belt swarm leave asks before it stops all services, and not about what is refused or stops none", async () => {
  await using folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  const groups = groupsOf("mg1", "node[1:2]");
  await writeFile(path.join(folder.path, "cluster.yml"), `version: 1\nname: shop\nprovider: world\n${groups}`);
  const clock = new JumpingClock(Date.now());
  const belt = (line: string) => runInProcess(folder.path, line.split(" "), { clock });
  expect(await belt("up --yes")).toMatchObject({ code: 0 });
  expect(await belt("swarm drain mg1")).toMatchObject({ code: 0 });
  expect(await belt("swarm leave node1")).toMatchObject({ code: 0 });
  changeWorld(folder.path, () => ({ tasks: [{ on: "node2", service: "web" }] }));
  const before = readWorld(folder.path).ledger;

  const refused = { code: 4, output: expect.stringMatching(/^belt: mg1 is the only manager/) };
  expect(await belt("swarm leave node2 mg1")).toMatchObject(refused);
  const asked = expect.stringMatching(
    /^no other node can run tasks: .*\nbelt: stopping all services needs confirmation/m,
  );
  expect(await belt("swarm leave node2")).toEqual({ code: 2, output: asked });
  expect(readWorld(folder.path).ledger).toEqual(before);

  expect(await belt("swarm leave node2 --yes")).toMatchObject({ code: 0 });
  const unchanged = { code: 0, output: expect.stringContaining("node2 is already out of the swarm") };
  expect(await belt("swarm leave node2")).toMatchObject(unchanged);
});
