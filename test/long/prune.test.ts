import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { runShell } from "../support/rig.ts";
import { image, importImage, openWatchedRig } from "../support/watched-rig.ts";

it("belt prune frees what its forecast names, and keeps volumes and what a rollback needs; so does the watcher", async () => {
  await using cluster = await openWatchedRig("pruned", "prune: 99%", "  managers: { role: manager, machines: mg1 }");
  const sh = async (line: string) => {
    const { code, output } = await runShell(cluster.cwd, line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const mg1 = await cluster.rig.machine("mg1");
  /** An image without a name, as one is whose tag has moved on. */
  const untagged = () => mg1.script("cd /var/tmp; head -c 3m /dev/urandom >big; tar -c big | docker import -");
  await mg1.script(`${importImage}
docker run --name old -v rows:/rows -v /anonymous ${image} /bin/sleep 0
docker run --name kept --label belt.data=keep ${image} /bin/sleep 0
docker run -d --name running ${image} /bin/sleep 1d`);
  const ids = await Promise.all(
    [1, 2, 3].map(async (release) =>
      (await mg1.script(importImage.replace(image, "").replace("import", `import -c 'ENV R=${release}'`))).trim(),
    ),
  );
  for (const id of ids) {
    const web = { image: id, command: "/bin/sleep 1d", stop_grace_period: "0s" };
    await writeFile(path.join(cluster.cwd, "shop.yml"), JSON.stringify({ services: { web } }));
    await sh("belt stack deploy -c shop.yml shop");
  }
  const unused = (await untagged()).trim();
  const listed = () =>
    mg1.script("{ docker images -aq --no-trunc; docker ps -a --format '{{.Names}}'; docker volume ls -q; } | sort");
  const before = await listed();

  const forecast = JSON.parse(await sh("belt prune --dry-run --json")).nodes[0];
  expect(forecast).toMatchObject({ images: [unused], containers: expect.arrayContaining(["old"]) });
  expect([forecast.containers.length, await listed()]).toEqual([3, before]);
  expect(await sh("belt prune --yes")).toMatch(/Freed 3(\.\d)? MiB on 1 node: 1 image, 3 containers/);
  const gone = new Set([unused, ...forecast.containers]);
  expect((await listed()).split("\n")).toEqual(before.split("\n").filter((line) => !gone.has(line)));
  expect(await sh("belt prune --yes")).toContain("Nothing to remove");
  await sh("belt stack rollback shop --to-revision 1");

  await untagged();
  expect(await sh("belt watch --once")).toContain("prune mg1: done");
  expect(cluster.alerts).toContainEqual(expect.stringMatching(/^3(\.\d)? MiB of unused images.* removed from mg1$/));
});
