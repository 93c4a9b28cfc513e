import path from "node:path";
import type { Machine } from "../src/providers/provider.ts";
import { openGivenHosts } from "../test/support/given-hosts.ts";
import { current } from "./support/builds.ts";
import { type Bench, names, openBench } from "./support/cluster.ts";
import { type Cost, measure, median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = Number(process.env["BELT_BENCH_ROUNDS"] ?? 3);
const playbook = path.join(import.meta.dirname, "peers/swarm.yml");
const jobs = [
  { job: "the first run", hosts: 3 },
  { job: "a run without changes", hosts: 3 },
  { job: "one more worker", hosts: 4 },
] as const;

/** Makes a swarm of these hosts, the first as its manager. */
type Tool = (bench: Bench, hosts: readonly Machine[], env: Readonly<Record<string, string>>) => Promise<Cost>;

/** From hosts without an engine to a swarm, in turns with a playbook. Each turn gets new hosts. */
export async function* benchAnsible(): AsyncIterable<Report> {
  const busyBeforePercent = await untilQuiet();
  const turns: Record<"ours" | "theirs", readonly number[]>[] = [];
  for (let round = 0; round < rounds; round += 1)
    turns.push({ ours: await timesOf(belt), theirs: await timesOf(ansible) });
  const rows = jobs.map(({ job }, index) => {
    const of = (side: "ours" | "theirs"): number => median(turns.map((turn) => turn[side][index] ?? Number.NaN));
    return { job, wallMs: of("ours"), peerMs: of("theirs"), ratio: of("ours") / of("theirs") };
  });
  const columns = [
    { key: "job", heading: "JOB", unit: "text" },
    { key: "wallMs", heading: "BELT", unit: "s" },
    { key: "peerMs", heading: "ANSIBLE", unit: "s" },
    { key: "ratio", heading: "RATIO", unit: "ratio" },
  ] as const;
  yield { version: 1, benchmark: "ansible", busyBeforePercent, columns, rows };
}

/** A cloud's image has Python, and no current lists of packages. */
const likeCloudImage = `set -e; apt-get -qq update; apt-get -qq install --no-install-recommends python3-apt
rm -rf /var/lib/apt/lists/* /var/lib/apt/periodic/*; touch -d 2000-01-01 /var/lib/apt/lists`;

async function timesOf(tool: Tool): Promise<readonly number[]> {
  await using given = await openGivenHosts(["mg1", ...names("node", 3)], "debian-13", { isUniform: true });
  await Promise.all(given.machines.map((machine) => given.run(machine, likeCloudImage)));
  const env = { PATH: given.own.env["PATH"] ?? "" };
  await using bench = await openBench(current, env);
  const [manager] = given.machines;
  const times: number[] = [];
  for (const { job, hosts } of jobs) {
    times.push((await tool(bench, given.machines.slice(0, hosts), env)).wallMs);
    const nodes = manager && (await given.run(manager, "docker node ls"));
    if (nodes?.match(/ Ready /g)?.length !== hosts) throw new Error(`after ${job}, the nodes are:\n${nodes}`);
  }
  return times;
}

/** The groups of a cluster file and of an inventory differ only in their keys. */
function groupsOf(hosts: readonly Machine[], key: string): Record<"managers" | "workers", { hosts: object }> {
  const entries = hosts.map(({ name, privateAddress }) => [name, { [key]: privateAddress }]);
  return {
    managers: { hosts: Object.fromEntries(entries.slice(0, 1)) },
    workers: { hosts: Object.fromEntries(entries.slice(1)) },
  };
}

const belt: Tool = async (bench, hosts) => {
  const { managers, workers } = groupsOf(hosts, "address");
  const groups = { managers: { role: "manager", ...managers }, workers: { role: "worker", ...workers } };
  const file = { version: 1, name: "bench-up", provider: "ssh", ssh: { user: "root" }, engine: { api: "off" }, groups };
  await bench.write("cluster.yml", JSON.stringify(file));
  return await bench.belt("up", "--yes");
};

const ansible: Tool = async (bench, hosts, env) => {
  await bench.write("inventory.json", JSON.stringify(groupsOf(hosts, "ansible_host")));
  return await measure(["ansible-playbook", "--inventory=inventory.json", "--user=root", playbook], bench.folder, {
    ...env,
    LC_ALL: "C.UTF-8",
    ANSIBLE_HOME: bench.folder,
    ANSIBLE_SSH_CONTROL_PATH_DIR: bench.folder,
    ANSIBLE_PIPELINING: "true",
    ANSIBLE_PYTHON_INTERPRETER: "/usr/bin/python3",
  });
};
