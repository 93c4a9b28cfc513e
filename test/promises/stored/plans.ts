import { existsSync, readFileSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { folderOf } from "../releases.ts";
import { type CloudRig, openCloudRig } from "./cloud-rig.ts";
import { fakeClouds } from "./fake-clouds.ts";
import { loadProgram, type Program } from "./program.ts";

/** A plan file that a release wrote for a cluster file: for a new cluster, or for the one of a fixture that it stored. */
export interface SavedPlan {
  readonly title: string;
  readonly provider: string;
  readonly from: string | undefined;
  readonly file: string;
  readonly plan: string;
}

const workers = (more: string): string => `  workers: { role: worker, machines: "node[1:2]", ${more} }\n`;
const firewall = "firewall: { operators: [203.0.113.9/32], publish: [{ ports: [81], from: any }] }\n";
const settings = `swarm: { taskHistory: 9, snapshotInterval: 5000, certExpiry: 48h, autolock: true }
engine: { daemon: { debug: true } }
host: { sysctl: { vm.swappiness: 10 } }
`;

/** What follows the managers' group in the file. */
const edits: readonly { title: string; text: string; isNew?: true; only?: string; from?: string }[] = [
  { title: "a new cluster", isNew: true, text: workers("") },
  {
    title: "settings, labels and ports",
    text: workers('labels: { tier: "a; b", rack: r1 }, availability: drain') + settings,
  },
  { title: "a replacement", only: "hetzner", text: workers("size: 8gb") },
  { title: "a promotion", only: "hetzner", text: workers("").replace("role: worker", "role: manager") },
  { title: "a removal", only: "hetzner", text: "" },
  { title: "a start", only: "hetzner", from: "swarm", text: `${workers("")}watch: {}\n` },
  {
    title: "a balancer and disks",
    only: "hetzner",
    isNew: true,
    text: `${workers("disks: { data: { size: 20, mount: /srv/data } }")}balancer: { ports: [80], groups: [workers] }\n`,
  },
];

/** Opens the cluster that a plan is for, with its file in place. */
export async function openPlanned(
  program: Program,
  release: string,
  { provider, from, file }: Omit<SavedPlan, "plan">,
): Promise<CloudRig> {
  const fixture = from && JSON.parse(readFileSync(storedFile(release, from), "utf8"));
  const rig = await openCloudRig(program, provider, fixture);
  await writeFile(path.join(rig.project, "cluster.yml"), file);
  return rig;
}

function storedFile(release: string, name: string): string {
  return path.join(folderOf(release), "stored", `${name}.json`);
}

/** Lets a release write a plan for each edit that it understands. Its stored files must be recorded first. */
export async function recordPlans(checkout: string, outFolder: string, release: string): Promise<void> {
  const program = await loadProgram(checkout);
  const plans: SavedPlan[] = [];
  for (const provider of Object.keys(fakeClouds).filter((name) => name in program.providers))
    for (const { title, text, isNew, only = provider, from = provider } of edits) {
      if (only !== provider || !existsSync(storedFile(release, from))) continue;
      const options = provider === "openstack" ? "openstack: { image: debian-13 }\n" : "";
      const file = `version: 1\nname: shop\nprovider: ${provider}\n${options}${firewall}groups:\n  managers: { role: manager, machines: mg1 }\n${text}`;
      const situation = { title, provider, from: isNew ? undefined : from, file };
      await using rig = await openPlanned(program, release, situation);
      try {
        await rig.beltWith("--trust-folder")("plan", "--out", "saved.json");
        const plan = JSON.stringify(JSON.parse(await readFile(path.join(rig.project, "saved.json"), "utf8")));
        plans.push({ ...situation, plan });
      } catch (error) {
        console.log(`No plan for ${title} on ${provider}: ${error}`);
      }
    }
  await mkdir(outFolder, { recursive: true });
  await writeFile(path.join(outFolder, "plans.json"), `${JSON.stringify(plans, undefined, 1)}\n`);
}
