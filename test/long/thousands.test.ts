import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import { openProgramRig as openAws } from "../support/clouds/aws/program-rig.ts";
import { openProgramRig as openAzure } from "../support/clouds/azure/program-rig.ts";
import { openProgramRig as openDigitalOcean } from "../support/clouds/digitalocean/program-rig.ts";
import type { Faults } from "../support/clouds/faults.ts";
import { openProgramRig as openHetzner } from "../support/clouds/hetzner/program-rig.ts";
import { noQuotas } from "../support/clouds/openstack/new-project.ts";
import { openProgramRig as openOpenStack } from "../support/clouds/openstack/program-rig.ts";
import type { ProgramBeside } from "../support/clouds/program-beside.ts";
import { changesIn } from "../support/clouds/tell-calls.ts";

/** The program beside a cloud, and what the cloud knows of machines. */
interface Crowd {
  readonly rig: ProgramBeside<{ readonly faults: Faults }>;
  /** The operation that lists machines. */
  readonly list: string;
  /** How many machines were ever created. */
  made(): number;
  /** How many exist. */
  present(): number;
}

const count = 4700;

/** Each opens its cloud for a cluster file, with room for twice as many machines. */
const clouds: Readonly<Record<string, (text: string) => Promise<Crowd>>> = {
  aws: async (text) => {
    const rig = await openAws({ text, vcpuQuota: 4 * count, machinesPerPage: 1000 });
    const { account } = rig.cloud;
    const present = () => rig.cloud.left().instances.length;
    return { rig, list: "DescribeInstances", made: () => account.instances.size, present };
  },
  azure: async (text) => {
    const block = "azure: { ipRange: 10.10.0.0/18 }";
    const rig = await openAzure({ text: `${block}\n${text}`, cores: 4 * count, machinesPerPage: 100 });
    const { vms, counters } = rig.cloud.subscription;
    const list = "GET /resourceGroups/{group}/providers/Microsoft.Compute/virtualMachines";
    return { rig, list, made: () => counters.vm, present: () => vms.size };
  },
  digitalocean: async (text) => {
    const block = "digitalocean: { ipRange: 10.10.0.0/18 }";
    const account = { dropletLimit: 2 * count, machinesPerPage: 200, timings: { activeMs: 55_000 } };
    const rig = await openDigitalOcean({ text: `${block}\n${text}`, ...account });
    const { counters } = rig.cloud.account;
    return {
      rig,
      list: "GET /v2/droplets",
      made: () => counters.droplet,
      present: () => rig.cloud.left().droplets.length,
    };
  },
  // A network there has room for a hundred servers.
  hetzner: async (text) => {
    const rig = await openHetzner({ text, serverLimit: 200, machinesPerPage: 3 });
    const made = () => changesIn(rig.cloud.ledger)["POST /v1/servers"] ?? 0;
    return { rig, list: "GET /v1/servers", made, present: () => rig.cloud.project.servers.size };
  },
  openstack: async (text) => {
    const rig = await openOpenStack({ text, quotas: noQuotas });
    const made = () => changesIn(rig.cloud.ledger)["POST /compute/v2.1/servers"] ?? 0;
    return { rig, list: "GET /compute/v2.1/servers/detail", made, present: () => rig.cloud.left().servers.length };
  },
};

test.for(Object.entries(clouds))(
  "%s: belt up asks for each machine once, while a list of all takes long and others come and go",
  { timeout: 900_000 },
  async ([name, open]) => {
    const most = name === "hetzner" ? 80 : count;
    const others = most / 20;
    const text = (first: number) =>
      `limits: { maxMachines: ${2 * most} }\ngroups:\n  hosts: { role: bare, machines: "node[${first}:${first + most - 1}]" }\n`;
    const { rig, list, made, present } = await open(text(1));
    await using _rig = rig;
    rig.cloud.faults.add({ on: list, times: Number.POSITIVE_INFINITY, effect: { kind: "delay", ms: 1500 } });
    const run = await rig.belt("up", "--yes");
    expect(run.code, run.stderr.slice(-2000)).toBe(0);
    expect([made(), present()]).toEqual([most, most]);

    const file = path.join(rig.folder, "cluster.yml");
    await writeFile(file, (await readFile(file, "utf8")).replace(text(1), text(1 + others)));
    const again = await rig.belt("up", "--yes", "--allow-remove", "--allow-data-loss");
    expect(again.code, again.stderr.slice(-2000)).toBe(0);
    expect([made(), present()]).toEqual([most + others, most]);
  },
);
