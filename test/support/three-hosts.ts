import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect } from "vitest";
import { busyboxTar } from "./busybox-image.ts";
import { type GivenHosts, openGivenHosts } from "./given-hosts.ts";
import { type Ended, startBelt } from "./rig.ts";
import { temporaryFolder } from "./temporary.ts";
import { hostnameOf } from "./unlike.ts";
import { callsIn, engineLog } from "./watch-host.ts";

export let hosts: GivenHosts;
export let folder: Awaited<ReturnType<typeof temporaryFolder>>;
const { PATH: before } = process.env;

/** Gives the tests of a file three existing hosts, and each test an empty folder. */
export function useThreeHosts(): void {
  beforeAll(async () => {
    hosts = await openGivenHosts(["alpha", "beta", "gamma"], "debian-13-docker");
    process.env["PATH"] = hosts.own.env["PATH"];
    // The image was made by beltkit; these hosts shall look as if it had never been there.
    for (const { name } of hosts.machines) {
      await on(name, "rm -rf /etc/docker/beltkit; systemctl enable --now docker");
      await on(name, `echo '${loaded}' >/usr/local/sbin/modprobe; chmod 755 /usr/local/sbin/modprobe`);
    }
    await on("beta", `sed -i '1i echo Welcome to beta; printf "%s" "3 updates"' ~deploy/.bashrc || exit 1`);
  });
  afterAll(async () => {
    process.env["PATH"] = before;
    await hosts[Symbol.asyncDispose]();
  });
  beforeEach(async () => {
    folder = await temporaryFolder(); // a cluster file of another name does not make another cluster beside the first
    await mkdir(path.join(folder.path, ".belt"));
  });
  afterEach(() => folder[Symbol.asyncDispose]());
}

/** A modprobe that writes down what is loaded, but not by the engine. The kernel's own list would tell what all hosts here load. */
const loaded = `#!/bin/sh
case "$(cat /proc/$PPID/comm) $* " in dockerd*|*" -n "*) ;; *) echo "$*" >>/root/loaded ;; esac
exec /usr/sbin/modprobe "$@"`;

export const called = async (name: string): Promise<readonly string[]> => callsIn(await on(name, engineLog));
export const belt = (...words: readonly string[]): Promise<Ended> => startBelt(folder.path, words).ended;
export const host = (name: string) => hosts.machines.find((one) => one.name === name) ?? expect.fail(`no host ${name}`);
export const address = (name: string): string => host(name).publicAddress ?? "";
export const [alpha, beta, gamma] = ["alpha", "beta", "gamma"].map(hostnameOf);
export const on = async (name: string, ...argv: readonly string[]): Promise<string> => {
  const machine = hosts.machines.find((one) => one.name === name);
  if (!machine) throw new Error(`no host ${name}`);
  return await hosts.run(machine, ...argv);
};
export const describeCluster = (text: string): Promise<void> => writeFile(path.join(folder.path, "cluster.yml"), text);
/** All that could tell a host that was given back from one that never was ours; what the engine itself keeps is its own. */
export const state = (name: string): Promise<string> =>
  on(
    name,
    "cat /etc/hostname ~deploy/.ssh/authorized_keys; ls -R /etc/beltkit /etc/docker /etc/systemd/system/docker.socket.d 2>&1; cat /etc/docker/daemon.json 2>&1; docker info --format '{{.Swarm.LocalNodeState}}'; ss -ltn | grep :2376; true",
  );

/** Everything by which a host would tell that it was changed: files (also {@link loaded}), keys, engine, its place in the swarm. */
export const changes = (name: string): Promise<string> =>
  on(
    name,
    "find /etc /root /home /var/lib/docker/swarm/certificates -newer /etc/hostname -type f -printf '%p %T@\\n' | grep -v -e /raft/ | sort; systemctl show -p ActiveEnterTimestamp docker; docker node inspect self --format '{{.Spec}}' 2>&1 | grep -v worker",
  );

/** Asks a container on the second host from one on the first, over a new overlay network; resolves with its address. */
export async function answersOver(network: string, machines: Readonly<Record<string, string>>): Promise<string> {
  const [client = "", server = ""] = Object.keys(machines);
  const tar = await busyboxTar(folder.path);
  for (const name of Object.values(machines))
    expect((await belt("--host", name, "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  await on("alpha", `docker network create -d overlay --attachable ${network}`);
  await on(server, `docker run -d --name web --network ${network} localhost:1/box:1 /bin/busybox httpd -f -p 80`);
  const format = `{{.NetworkSettings.Networks.${network}.IPAddress}}`;
  const web = (await on(server, `docker inspect web --format '${format}'`)).trim();
  const ask = `docker run --rm --network ${network} localhost:1/box:1 /bin/sh -c 'for i in $(/bin/busybox seq 60); do echo GET / | /bin/busybox nc -w 2 ${web} 80 && break; /bin/busybox sleep 0.5; done'`;
  expect(await on(client, ask)).toContain("HTTP/1");
  await on(server, "docker rm -f web; docker rmi localhost:1/box:1");
  await on(client, "docker rmi localhost:1/box:1");
  return web;
}
