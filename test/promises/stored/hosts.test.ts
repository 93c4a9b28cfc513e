import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import type { Parts } from "../../../src/api/workspace-on.ts";
import { markerFile } from "../../../src/providers/ssh/marker.ts";
import { inodeOf } from "../../../src/util/fs/file-contents.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { connectionTo } from "../../support/many-machines.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { withoutDeadlines } from "./cloud-rig.ts";
import { type Fixture, fixtures, writeFiles } from "./files.ts";
import { listed, mustSucceed, run } from "./program.ts";
import type { LocalFixture, SshFixture } from "./record.ts";
import { today } from "./today.ts";

const nowhere = async (): Promise<never> => {
  throw new Error("these tests reach no host and start no program");
};

/** The project of a fixture, and an empty one beside it, at the time of the recording. */
async function openProject({ files, atMs }: Fixture, own: Partial<Parts> = {}) {
  const folder = await temporaryFolder();
  const at = (...names: readonly string[]) => path.join(folder.path, ...names);
  writeFiles(at("project"), files);
  await mkdir(at("other"));
  const parts = { run: nowhere, connect: nowhere, providers: today.providers, ...own };
  const setting = { clock: withoutDeadlines(new JumpingClock(atMs)), env: { BELT_LOCAL_ROOT: at("local") }, parts };
  const beltIn = (name: string) =>
    mustSucceed((words) => run(today, { ...setting, cwd: at(name) }, [...words, "--trust-folder"]));
  return {
    at,
    belt: beltIn("project"),
    elsewhere: beltIn("other"),
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

describe.each(fixtures<LocalFixture>("local"))("a local cluster that %s made", (_, fixture) => {
  it("has its machine and images after the host has restarted, also where it is imported", async () => {
    await using project = await openProject(fixture);
    writeFiles(project.at("local"), fixture.records);
    const stopped = fixture.listed.map((machine) => ({ ...machine, state: "stopped", node: null }));
    expect(await listed(project.belt)).toMatchObject(stopped);
    await project.elsewhere("import", project.at("project/shop.age"));
    expect(await listed(project.elsewhere)).toMatchObject(stopped);
    expect(await project.belt("image", "ls")).toMatch(/^debian-13-docker .*26\.1/m);
  });
});

/** Hosts that have nothing but their markers. */
function hostsWith(markers: Map<string, string>, { listed }: Fixture): Partial<Parts> {
  const said = (stdout: string) => ({ code: 0, stdout, stderr: "" });
  return {
    run: async (argv) => (argv.includes("-G") ? said("user root\n") : await nowhere()),
    connect: async ({ name, hostKeys }) => {
      const host = listed.find((one) => one["name"] === name);
      expect(hostKeys).toEqual([host?.["hostKey"]]);
      return {
        ...connectionTo(name),
        exec: async (argv, { stdin }) => {
          const script = `${argv.join(" ")}\n${stdin}`;
          const marker = markers.get(name) ?? "";
          if (script.includes(`rm -f ${markerFile}`)) markers.delete(name);
          if (script.includes("echo moved")) return said(`${host?.["privateAddress"]}\nhere\n\n${marker}`);
          return said(script.includes(`cat ${markerFile}`) ? marker : "");
        },
      };
    },
  };
}

describe.each(fixtures<SshFixture>("ssh"))("hosts that %s adopted", (_, fixture) => {
  it("are listed, match their file, also where they are imported, and are released", async () => {
    const markers = new Map(Object.entries(fixture.markers));
    await using project = await openProject(fixture, hostsWith(markers, fixture));
    await project.elsewhere("import", project.at("project/shop.age"));
    for (const belt of [project.belt, project.elsewhere]) {
      expect(await listed(belt)).toMatchObject(fixture.listed);
      expect(JSON.parse(await belt("plan", "--json")).changes).toEqual([]);
    }
    await project.belt("rm", "box2", "--yes");
    expect([...markers.keys()]).toEqual(["box1"]);
    await project.belt("down", "shop", "--yes");
    expect([...markers.keys()]).toEqual([]);
  });
});

describe.each(fixtures("trusted-providers"))("providers that were trusted with %s", (_, fixture) => {
  it("run unasked in the same folder, and in no copy of it", async () => {
    await using project = await openProject(fixture);
    await expect(project.belt("plan")).rejects.toThrow("--trust-provider");
    const file = project.at("project/.belt/trusted-providers.json");
    const home = await inodeOf(project.at("project/.belt"));
    await writeFile(file, (await readFile(file, "utf8")).replace(/(?<="home": ")\d+:\d+/, home ?? ""));
    expect(await project.belt("plan")).toMatch(/create +box1[\s\S]*create +box2/);
  });
});
