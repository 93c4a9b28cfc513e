import { describe, expect, test } from "vitest";
import { openProgramRig as openAws } from "../support/clouds/aws/program-rig.ts";
import { openProgramRig as openAzure } from "../support/clouds/azure/program-rig.ts";
import { openProgramRig as openDigitalOcean } from "../support/clouds/digitalocean/program-rig.ts";
import { openProgramRig as openHetzner } from "../support/clouds/hetzner/program-rig.ts";
import { openProgramRig as openOpenStack } from "../support/clouds/openstack/program-rig.ts";
import type { ProgramBeside } from "../support/clouds/program-beside.ts";

type Open = (text: string) => Promise<ProgramBeside<{ left(): object }>>;

/** What each cloud would refuse of three machines: a setting of their group, and what is said of it. */
const clouds: readonly (readonly [string, Open, readonly (readonly [setting: string, words: string])[]])[] = [
  [
    "aws",
    async (text) => {
      const rig = await openAws({ text, vcpuQuota: 4 });
      rig.env["AWS_ENDPOINT_URL_SERVICE_QUOTAS"] = rig.cloud.url;
      return rig;
    },
    [
      ["size: m9.huge", 'there is no size "m9.huge"'],
      ["image: ami-0123456789abcdef0", 'there is no image "ami-0123456789abcdef0"'],
      ["zones: [z]", "has no zone us-east-1z"],
      ["size: t3.large", "vCPUs"],
    ],
  ],
  [
    "azure",
    (text) => openAzure({ text, cores: 4, addresses: 2 }),
    [
      ["size: Standard_Z99", 'there is no size "Standard_Z99"'],
      ["image: ubuntu-18.04", 'there is no image "ubuntu-18.04"'],
      ["zones: [9]", "not available in zone 9"],
      ["size: Standard_B2s_v2", "vCPUs"],
      ["size: Standard_B1s", 'quota of "Public IP Addresses" in this location is 2'],
    ],
  ],
  [
    "digitalocean",
    (text) => openDigitalOcean({ text, dropletLimit: 2 }),
    [
      ["size: s-99vcpu", 'there is no size "s-99vcpu"'],
      ["image: ubuntu-99", 'there is no image "ubuntu-99"'],
      ["size: s-1vcpu-1gb", "a limit of 2"],
    ],
  ],
  [
    "hetzner", // its API does not tell the project's limits
    (text) => openHetzner({ text }),
    [
      ["size: cx999", 'there is no size "cx999"'],
      ["image: ubuntu-99", 'there is no image "ubuntu-99"'],
    ],
  ],
  [
    "openstack",
    (text) => openOpenStack({ text, quotas: { cores: 5, gigabytes: 50 } }),
    [
      ["size: m1.smal", 'there is no flavor "m1.smal"'],
      ["image: ubuntu-99", 'there is no image "ubuntu-99"'],
      ["zones: [AZ_9]", 'there is no available zone "AZ_9"'],
      ["size: m1.medium", "quota of cores is 5: it uses 0, and needs 6 more"],
      ["size: diskless", "quota of GiB of volumes is 50: it uses 0, and needs 60 more"],
    ],
  ],
];

describe.each(clouds)("%s", (name, open, cases) => {
  test("plan names the exact image that new machines get", async () => {
    await using rig = await open("groups:\n  hosts: { role: bare, machines: node1 }\n");
    const line = new RegExp(
      `^New machines at ${name} get (ubuntu|debian)-\\S+, which is (24\\.04\\.)?[\\w-]+ now\\.$`,
      "m",
    );
    expect((await rig.belt("plan")).stdout).toMatch(line);
  }, 60_000);

  test.each(cases)(
    "plan and up --dry-run tell what up refuses before anything is made: %s",
    async (setting, words) => {
      await using rig = await open(`groups:\n  hosts: { role: bare, machines: "node[1:3]", ${setting} }\n`);
      expect(await rig.belt("up", "--yes")).toMatchObject({ code: 5, stderr: expect.stringContaining(words) });
      for (const command of [["plan"], ["up", "--dry-run"]]) {
        const { stdout } = await rig.belt(...command);
        expect(stdout).toMatch(/^belt up will not run until this is fixed:$/m);
        expect(stdout).toContain(words);
      }
      expect(Object.values(rig.cloud.left()).flat()).toEqual([]);
    },
    180_000,
  );
});
