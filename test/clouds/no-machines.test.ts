import { expect, test } from "vitest";
import { openProgramRig as aws } from "../support/clouds/aws/program-rig.ts";
import { openProgramRig as azure } from "../support/clouds/azure/program-rig.ts";
import { openProgramRig as digitalocean } from "../support/clouds/digitalocean/program-rig.ts";
import { openProgramRig as hetzner } from "../support/clouds/hetzner/program-rig.ts";
import { openProgramRig as openstack } from "../support/clouds/openstack/program-rig.ts";

test.each(Object.entries({ aws, azure, digitalocean, hetzner, openstack }))(
  "on %s, plan and up agree that a cluster without machines needs nothing",
  async (_, open) => {
    await using rig = await open({ text: "groups: {}\n" });
    const changes = async () => JSON.parse((await rig.belt("plan", "--json")).stdout).changes;
    expect(await changes()).toEqual([]);
    const { stdout, stderr } = await rig.belt("up", "--yes");
    expect(`${stdout}${stderr}`).toContain("Nothing changed");
    expect(await changes()).toEqual([]);
  },
);
