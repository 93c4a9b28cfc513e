import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect } from "vitest";
import { connect } from "./client.ts";
import { openProgramRig, type ProgramRigOptions } from "./program-rig.ts";

/** The program beside a fake OpenStack, with two bare machines unless `groups` says otherwise; `block` is in the block `openstack`. */
export async function openShop(block = "", options: Partial<ProgramRigOptions> & { readonly groups?: string } = {}) {
  const { groups = 'hosts: { role: bare, machines: "node[1:2]" }', ...project } = options;
  const rig = await openProgramRig({
    text: `openstack: { image: debian-13, ${block} }\ngroups: { ${groups} }\n`,
    ...project,
  });
  const { clock } = rig.network;
  const { signal } = new AbortController();
  const said = async (line: string, code: number): Promise<string> => {
    const run = await rig.belt(...line.split(" "));
    expect(run.code, `belt ${line}\n${run.stdout}${run.stderr}`).toBe(code);
    return `${run.stdout}${run.stderr}`;
  };
  const file = path.join(rig.folder, "cluster.yml");
  return {
    ...rig,
    project: rig.cloud.project,
    /** The cloud as somebody else in the project calls it. */
    api: await connect(rig.cloud.env, () => clock.runUntil(clock.sleep(1000, signal))),
    /** Runs a command line that must succeed, or fail with this code. Resolves with all that it printed. */
    must: (line: string, code = 0) => said(line, code),
    pass: (ms: number) => clock.runUntil(clock.sleep(ms, signal)),
    edit: async (from: string, to: string) => writeFile(file, (await readFile(file, "utf8")).replace(from, to)),
    machines: async () => JSON.parse((await rig.belt("ls", "--json")).stdout).machines,
    server: (name: string) => [...rig.cloud.project.servers.values()].find((one) => one.name === `shop-${name}`),
  };
}
