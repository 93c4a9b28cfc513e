import { chmod } from "node:fs/promises";
import path from "node:path";
import { type Build, builds, titleOf } from "./support/builds.ts";
import { type Bench, names, openBench } from "./support/cluster.ts";
import { type Cost, measure, median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report, Row } from "./support/report.ts";

const rounds = 5;
/** With an API for the members, each engine gets certificates and is restarted. */
const cases = [
  { hosts: 8, api: "off" },
  { hosts: 16, api: "off" },
  { hosts: 8, api: "members" },
] as const;
const peer = path.resolve(import.meta.dirname, "peers/join.sh");

/** A first `belt up`, and a second one, which changes nothing. */
interface Runs {
  readonly first: Cost;
  readonly again: Cost;
}

/**
 * `belt up` of the provider ssh on hosts that run Docker already, beside a script that only joins them with OpenSSH and curl, in
 * turns on the same hosts. After each turn they leave the swarm.
 */
export async function* benchHosts(): AsyncIterable<Report> {
  const rows: Row[] = [];
  let busyBeforePercent = 0;
  for (const { hosts, api } of cases) {
    await using made = await openBench();
    const ours = new Map(builds.map((build): [Build, Runs[]] => [build, []]));
    const theirs: number[] = [];
    const all = ["mg1", ...names("node", hosts - 1)];
    await made.belt("cluster", "new", "--provider", "local", "bench-hosts");
    await made.belt("create", "unlimited", ...all, "--bare", "--yes");
    await made.belt("ssh", ...all, "--", "systemctl enable --now docker");
    await made.write("ssh_config", (await made.belt("ssh-config")).stdout);
    for (let round = 0; round < rounds; round += 1) {
      for (const [build, runs] of ours) {
        busyBeforePercent = Math.max(busyBeforePercent, await untilQuiet());
        runs.push(await timeBelt(build, made, hosts, api));
      }
      busyBeforePercent = Math.max(busyBeforePercent, await untilQuiet());
      theirs.push((await measure([peer, "ssh_config", ...all], made.folder)).wallMs);
      await made.belt("ssh", ...all, "--", "docker swarm leave --force");
    }
    for (const [build, runs] of ours)
      rows.push({ hosts: titleOf(build, String(hosts)), api, ...timesOf(runs, theirs) });
  }
  yield {
    version: 1,
    benchmark: "hosts",
    busyBeforePercent,
    columns: [
      { key: "hosts", heading: "HOSTS", unit: "text" },
      { key: "api", heading: "API", unit: "text" },
      { key: "wallMs", heading: "BELT", unit: "s" },
      { key: "peerMs", heading: "OPENSSH AND CURL", unit: "s" },
      { key: "ratio", heading: "RATIO", unit: "ratio" },
      { key: "againMs", heading: "BELT AGAIN", unit: "s" },
      { key: "againCpuMs", heading: "ITS CPU", unit: "s" },
    ],
    rows,
  };
}

function timesOf(ours: readonly Runs[], theirs: readonly number[]): Row {
  const [wallMs, peerMs] = [median(ours.map(({ first }) => first.wallMs)), median(theirs)];
  const againMs = median(ours.map(({ again }) => again.wallMs));
  const againCpuMs = median(ours.map(({ again }) => again.cpuMs));
  return { wallMs, peerMs, ratio: wallMs / peerMs, againMs, againCpuMs };
}

/** The provider ssh asks the operator's own `ssh`, which finds the hosts in the configuration that belt wrote for them. */
async function timeBelt(build: Build, made: Bench, hosts: number, api: string): Promise<Runs> {
  const config = path.join(made.folder, "ssh_config");
  await made.write("ssh", `#!/bin/sh\nexec /usr/bin/ssh -F ${config} "$@"\n`);
  await chmod(path.join(made.folder, "ssh"), 0o755);
  await using bench = await openBench(build, { PATH: `${made.folder}:${process.env["PATH"]}` });
  await bench.write(
    "cluster.yml",
    `version: 1
name: bench-up
provider: ssh
engine: { api: "${api}" }
groups:
  managers: { role: manager, hosts: { mg1: { address: mg1 } } }
  workers: { role: worker, hosts: { "node[1:${hosts - 1}]": { address: "node[1:${hosts - 1}]" } } }
`,
  );
  return { first: await bench.belt("up", "--yes"), again: await bench.belt("up", "--yes") };
}
