import { expect, test } from "vitest";
import { openProgramRig as openAws } from "../support/clouds/aws/program-rig.ts";
import { openProgramRig as openAzure } from "../support/clouds/azure/program-rig.ts";
import { openProgramRig as openDigitalOcean } from "../support/clouds/digitalocean/program-rig.ts";
import { openProgramRig as openHetzner } from "../support/clouds/hetzner/program-rig.ts";
import { openProgramRig as openOpenStack } from "../support/clouds/openstack/program-rig.ts";
import type { ProgramBeside } from "../support/clouds/program-beside.ts";

type Open = (options: { readonly text: string }) => Promise<ProgramBeside<{ left(): object }>>;

test.each<[string, Open, string, RegExp]>([
  ["aws", openAws, "4gb", /^aws: removed the security group .*, the SSH key .*, the VPC vpc-\w+/m],
  ["azure", openAzure, "Standard_B2s", /^azure: removed the resource group belt-shop-\w+ and everything in it$/m],
  [
    "digitalocean",
    openDigitalOcean,
    "4gb",
    /^digitalocean: removed the firewall .*, the SSH key .*, the VPC .*, the tag /m,
  ],
  ["hetzner", openHetzner, "4gb", /^hetzner: removed the firewall .*, the SSH key .*, the network /m],
  ["openstack", openOpenStack, "4gb", /^openstack: removed the security group .*, the router .*, the network /m],
])(
  "%s: machines answer after a start, more come without SSH, and down tells what went",
  async (_, open, size, removed) => {
    await using rig = await open({ text: `groups:\n  hosts: { role: bare, machines: "node[1:2]" }\n` });
    const belt = async (line: string): Promise<string> => {
      const { code, stdout, stderr } = await rig.belt(...line.split(" "));
      expect(code, stderr).toBe(0);
      return `${stdout}${stderr}`;
    };
    expect(await belt("up --yes --json")).toContain('"phase":"reach"');
    await belt("stop node1");
    await belt("start node1");
    await belt("stop node2");
    expect(await belt("up --yes")).toContain("node2: was stopped; started");
    expect(await belt("up --yes")).toContain("Nothing changed");
    expect(await belt(`create ${size} box[1:2] --bare --no-wait --yes --json`)).not.toContain('"phase":"reach"');
    expect(await belt("down shop --yes")).toMatch(removed);
    expect(Object.values(rig.cloud.left()).flat()).toEqual([]);
  },
  180_000,
);
