import { busyboxTar } from "../test/support/busybox-image.ts";
import { current } from "./support/builds.ts";
import { type Bench, localFile, names, openBench } from "./support/cluster.ts";
import { type Distance, openDistance } from "./support/distance.ts";
import { openHosts } from "./support/hosts.ts";
import { type Cost, measure, median } from "./support/measure.ts";
import { ownSsh } from "./support/own-ssh.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report, Row } from "./support/report.ts";

const rounds = Number(process.env["BELT_BENCH_ROUNDS"] ?? 3);
const distancesMs = [0, 30, 200] as const;
const image = "localhost:1/box:1";

/** A command, and where there is one, the peer that does the same job. */
interface Pair {
  readonly command: string;
  readonly belt: () => Promise<Cost>;
  readonly peer?: () => Promise<Cost>;
}

/** Commands on 1+2 machines that are 0, 30 and 200 ms away, each in turns with its peer. No peer shares a connection between commands. */
export async function* benchFar(): AsyncIterable<Report> {
  const busyBeforePercent = await untilQuiet();
  const rows = [...(await everydayRows()), ...(await hostRows())];
  const base = Number(rows[0]?.["trips"]);
  yield {
    version: 1,
    benchmark: "far",
    busyBeforePercent,
    columns: [
      { key: "command", heading: "COMMAND", unit: "text" },
      ...distancesMs.map((ms) => ({ key: `at${ms}Ms`, heading: `AT ${ms} MS`, unit: "s" as const })),
      { key: "trips", heading: "ROUND TRIPS", unit: "ratio" },
      { key: "multiple", heading: "TO THE FIRST ROW", unit: "ratio" },
      { key: "peerTrips", heading: "OF ITS PEER", unit: "ratio" },
      ...distancesMs.map((ms) => ({ key: `ratioAt${ms}`, heading: `TO PEER AT ${ms}`, unit: "ratio" as const })),
    ],
    rows: rows.map((row) => ({ ...row, multiple: Number(row["trips"]) / base })),
  };
}

async function everydayRows(): Promise<readonly Row[]> {
  await using bench = await openBench();
  await bench.write("cluster.yml", localFile({ managers: 1, workers: 2 }));
  await bench.belt("up", "--yes");
  await bench.belt("--host", "mg1,node[1:2]", "docker", "import", await busyboxTar(bench.folder), image);
  const pairs = await everydayPairs(bench);
  await using distance = await openDistance(bench);
  return await rowsOf(pairs, distance);
}

async function everydayPairs(bench: Bench): Promise<readonly Pair[]> {
  const env = await ownSsh(bench);
  const sh = (line: string) => () => measure(["sh", "-ec", line], bench.folder, env);
  const belt = (line: string) => () => bench.belt(...line.split(" "));
  const docker = (flag: string) => sh(`docker -H ssh://mg1 stack deploy ${flag} -c a.yml a`);
  const [ours, theirs] = [belt("stack deploy -c b.yml b"), docker("--detach")];
  let edits = 0;
  /** A label of one service changes, and so no task restarts. belt then watches the services, and so does the peer. */
  const edited = (name: string, deploy: () => Promise<Cost>) => async () => {
    await bench.write(`${name}.yml`, stackFile(edits++));
    return await deploy();
  };
  await bench.write("key.txt", "key\n");
  await edited("a", theirs)();
  await edited("b", ours)();
  const task =
    "docker service ps b_service1 --no-trunc -f desired-state=running --format '{{.Node}} {{.Name}}.{{.ID}}'";
  const inTask = (verb: string, rest: string) =>
    sh(`set -- $(ssh mg1 "${task}"); ssh "$1" docker ${verb} "$2"${rest} >/dev/null`);
  const pair = (line: string, peer?: Pair["peer"]): Pair => ({
    command: `belt ${line}`,
    belt: belt(line),
    ...(peer && { peer }),
  });
  return [
    { command: "ssh mg1 docker node ls", belt: sh("ssh mg1 docker node ls") },
    pair("plan"),
    pair("status"),
    pair("up --yes"),
    pair("keys"),
    pair("volume ls"),
    pair("ps b", sh("ssh mg1 docker stack ps b")),
    pair("ps", sh("ssh mg1 'docker node ps $(docker node ls -q)'")),
    pair("stack ls", sh("ssh mg1 docker stack ls")),
    pair("logs b_service1", sh("ssh mg1 docker service logs b_service1")),
    pair("exec b_service1 /bin/busybox true", inTask("exec", " /bin/busybox true")),
    pair("cp b_service1:/etc/hostname copy.txt", inTask("cp", ":/etc/hostname -")),
    { command: "belt stack deploy, no change", belt: ours, peer: theirs },
    { command: "belt stack deploy, one change", belt: edited("b", ours), peer: edited("a", docker("--detach=false")) },
  ];
}

/** Three services with a secret; the first runs on a worker. */
function stackFile(edit: number): string {
  const service = { image, command: ["/bin/busybox", "sleep", "1d"], secrets: ["key"] };
  const services = Object.fromEntries(names("service", 3).map((name): [string, object] => [name, service]));
  const deploy = { labels: { edit: String(edit) }, placement: { constraints: ["node.hostname==node2"] } };
  const secrets = { key: { file: "key.txt" } };
  return JSON.stringify({ version: "3.9", services: { ...services, service1: { ...service, deploy } }, secrets });
}

/** Existing hosts, as root and as a user with sudo. */
async function hostRows(): Promise<readonly Row[]> {
  await using hosts = await openHosts(3);
  await using distance = await openDistance(hosts);
  const rows: Row[] = [];
  for (const user of ["root", "admin"]) {
    const first: Pair = {
      command: `a first belt up of existing hosts, as ${user}`,
      belt: async () => (await hosts.up(current, "off", user)).first,
      ...(user === "root" && { peer: () => hosts.join("off") }),
    };
    rows.push(...(await rowsOf([first], distance)));
    await using bench = await hosts.cluster(current, "off", user);
    await bench.belt("up", "--yes");
    const pairs = ["plan", "status", "ps"].map((word) => ({
      command: `belt ${word} there, as ${user}`,
      belt: () => bench.belt(word),
    }));
    rows.push(...(await rowsOf(pairs, distance)));
  }
  return rows;
}

async function rowsOf(pairs: readonly Pair[], distance: Distance): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const { command, belt, peer } of pairs) {
    const times = distancesMs.map((ms) => ({ ms, ours: [] as number[], theirs: [] as number[] }));
    for (let round = 0; round < rounds; round += 1)
      for (const { ms, ours, theirs } of times) {
        await distance.set(ms);
        ours.push((await belt()).wallMs);
        if (peer) theirs.push((await peer()).wallMs);
      }
    const medians = times.map(({ ms, ours, theirs }) => ({ ms, ours: median(ours), theirs: median(theirs) }));
    const [near, , far] = medians;
    const tripsOf = (side: "ours" | "theirs"): number => ((far?.[side] ?? 0) - (near?.[side] ?? 0)) / (far?.ms ?? 1);
    rows.push({
      command,
      ...Object.fromEntries(medians.map(({ ms, ours }) => [`at${ms}Ms`, ours])),
      trips: tripsOf("ours"),
      ...(peer && { peerTrips: tripsOf("theirs") }),
      ...(peer && Object.fromEntries(medians.map(({ ms, ours, theirs }) => [`ratioAt${ms}`, ours / theirs]))),
    });
  }
  await distance.set(0);
  return rows;
}
