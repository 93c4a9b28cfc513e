import { execFile } from "node:child_process";
import { hash, randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { isBalancer } from "./clients.ts";
import type { Probe } from "./history.ts";

/** Prints the host name, the size of the data disk in MiB, and then a checksum and a name on each line. */
const inventory = `uname -n
echo $(df -m --output=size /srv/data | tail -n 1)
echo "$(ls /var/lib/docker/volumes | cksum) volumes"
cksum /run/docker.pid /etc/docker/daemon.json /etc/haproxy/beltkit.cfg /var/lib/dpkg/status \
  /root/.ssh/authorized_keys /home/*/.ssh/authorized_keys || :`;

/** Prints the machines to which HAProxy gives no new connections. */
const withheldScript = `echo show servers state | socat -t 2 - UNIX-CONNECT:/var/lib/haproxy/beltkit.sock |
  awk '$8 == "0" { sub(/[.].*/, "", $4); print $4 }'`;

/** Asks the clients, the machines' kernel, their engines, HAProxy and the name server. */
export async function probe({ machines, clients, clusterFile, dig, now, history }, waitMs: number): Promise<Probe> {
  const [all, { dns, groups }] = [await machines(), clusterFile()];
  const [hosts, swarm, missingRows] = await Promise.all([
    Promise.all(all.map((machine) => inspect(machine, waitMs))),
    unlessSilent(Promise.any(all.map(readSwarm)), waitMs),
    clients.missingRows(),
  ]);
  for (const token of Object.values(swarm?.tokens ?? {})) history.secrets[token] = "a join token";

  const served = ["web", "api", "db", ...all.map(({ name }) => name).filter(isBalancer)];
  const answers = Object.fromEntries(served.map((name) => [name, clients.answers(name)]));
  for (const record of Object.keys(dns?.records ?? {})) {
    const addresses = await dig(record);
    const named = all.filter((one) => one.addresses.some((address) => addresses.includes(address)));
    answers[`dns ${record}`] = named.map(({ name }) => name);
  }

  const nodeOf = (hostname) =>
    swarm?.nodes
      .filter(({ Description }) => Description.Hostname === hostname)
      .map(({ Status, Spec, ManagerStatus: manager }) =>
        [Status.State, Spec.Availability, manager?.Leader ? "leader" : (manager?.Reachability ?? "worker")].join(" "),
      )
      .sort() // a successor that is ready comes after the node that it replaces
      .at(-1);
  const services = swarm?.services
    .filter(({ Spec }) => Spec.Mode.Replicated?.Replicas !== 0)
    .map(({ Spec: { Name, TaskTemplate: task } }) => [
      Name.replace("shop_", ""),
      [task.ContainerSpec.Env, task.Placement?.Constraints, task.ContainerSpec.Healthcheck?.Test?.join(" ")]
        .flat()
        .filter(Boolean),
    ]);
  // A watcher keeps its notes in labels, at any time.
  const digest = (spec) =>
    hash(
      "md5",
      JSON.stringify(spec, (key, value) => (key.startsWith("belt.") ? undefined : value)),
    );
  return {
    at: now(),
    answers,
    machines: Object.fromEntries(hosts.map(({ name, hostname }) => [name, { hostname, node: nodeOf(hostname) }])),
    balancers: history.world.balancers,
    withheld: [...new Set(hosts.flatMap(({ withheld }) => withheld))],
    managers: JSON.stringify(groups.managers).match(/\bmg\d\b/g) ?? [],
    services: services && Object.fromEntries(services),
    missingRows,
    smallDisks: hosts
      .filter(({ diskMiB }) => diskMiB && diskMiB < 900 * groups.workers.disks?.data.size)
      .map(({ name }) => name),
    state: Object.fromEntries([
      ...hosts.flatMap(({ files }) => files),
      ...(swarm?.services ?? []).map(({ Spec }) => [`service ${Spec.Name}`, digest(Spec)]),
      ...(swarm?.nodes ?? []).map(({ ID, Spec }) => [`node ${ID}`, digest(Spec)]),
      ["join tokens", digest(swarm?.tokens ?? {})],
    ]),
  };
}

async function inspect({ name, isOn, script }, waitMs: number) {
  const ask = (text: string) => unlessSilent<string>(script(text), waitMs);
  const [hostname, diskMiB, ...lines] = (isOn && (await ask(inventory))?.trim().split("\n")) || [];
  const files = lines.map((line) => line.split(" ")).map(([sum, , file]) => [`${file} on ${name}`, sum]);
  const withheld = (hostname && isBalancer(name) && (await ask(withheldScript))?.match(/\S+/g)) || [];
  return { name, hostname, diskMiB, files, withheld };
}

async function readSwarm({ queryEngine }) {
  const [nodes, services, swarm] = await Promise.all(["/nodes", "/services", "/swarm"].map((one) => queryEngine(one)));
  if (!Array.isArray(nodes) || !Array.isArray(services) || !swarm.JoinTokens) throw new Error("no manager");
  return { nodes, services, tokens: swarm.JoinTokens };
}

function unlessSilent<T>(answer: Promise<T>, waitMs: number): Promise<T | undefined> {
  return Promise.race([answer.catch(() => undefined), delay(waitMs, undefined, { ref: false })]);
}

/** Whether each machine's sshd accepts a key. */
export async function tryLogins(machines, keyFile: string): Promise<Record<string, boolean>> {
  const options = ["BatchMode=yes", "IdentitiesOnly=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null"];
  const tries = machines.map(async ({ name, id, user, port, address, isOn }) => {
    if (!isOn) return [];
    // From inside, and from a new address each time: sshd shuts out an address after a few refusals.
    const from = `127.1.${randomInt(256)}.${randomInt(1, 255)}`;
    const ssh = ["ssh", "-Fnone", `-b${from}`, `-i${keyFile}`, `-p${port}`, ...options.map((option) => `-o${option}`)];
    for (const to of ["127.0.0.1", address])
      try {
        await promisify(execFile)("ip", ["netns", "exec", id, ...ssh, `${user}@${to}`, "true"], { timeout: 8000 });
        return [[name, true]];
      } catch ({ stderr }) {
        if (stderr.includes("Permission denied")) return [[name, false]];
      }
    return [];
  });
  return Object.fromEntries((await Promise.all(tries)).flat());
}
