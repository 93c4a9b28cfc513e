import path from "node:path";
import type { Build } from "./builds.ts";
import { type Bench, names, openBench } from "./cluster.ts";
import { type Cost, measure } from "./measure.ts";
import { ownSsh } from "./own-ssh.ts";

/** With an API for the members, each engine gets certificates and is restarted. */
export type Api = "off" | "members";

/** A first `belt up`, and a second one, which changes nothing. */
export interface Runs {
  readonly first: Cost;
  readonly again: Cost;
}

/** Hosts that run Docker, and are in no swarm before and after each turn. */
export interface Hosts extends Bench {
  /** A folder whose cluster file has these hosts. They let in root, and `admin` with sudo. */
  cluster(build: Build, api: Api, user?: string): Promise<Bench>;
  /** Forms the swarm with the provider ssh. */
  up(build: Build, api: Api, user?: string): Promise<Runs>;
  /** Forms the swarm with OpenSSH and curl. */
  join(api: Api): Promise<Cost>;
}

const peer = path.resolve(import.meta.dirname, "../peers/join.sh");

export async function openHosts(count: number): Promise<Hosts> {
  const made = await openBench();
  const all = ["mg1", ...names("node", count - 1)];
  await made.belt("cluster", "new", "--provider", "local", "bench-hosts");
  await made.belt("create", "unlimited", ...all, "--bare", "--yes");
  await made.belt("ssh", ...all, "--", `${withAdmin}; systemctl enable --now docker`);
  const env = await ownSsh(made);
  /** What either side leaves on a host would spare the next turn its work. */
  const reset = (api: Api) =>
    made.belt("ssh", ...all, "--", api === "off" ? "docker swarm leave --force || :" : withoutCertificates);
  const cluster: Hosts["cluster"] = async (build, api, user = "root") => {
    const bench = await openBench(build, env);
    await bench.write("cluster.yml", clusterFile(count, api, user));
    return bench;
  };
  const up: Hosts["up"] = async (build, api, user) => {
    await using bench = await cluster(build, api, user);
    return { first: await bench.belt("up", "--yes"), again: await bench.belt("up", "--yes") };
  };
  return {
    ...made,
    cluster,
    up: (build, api, user) => up(build, api, user).finally(() => reset(api)),
    join: (api) => measure([peer, api, "ssh_config", ...all], made.folder).finally(() => reset(api)),
  };
}

const withAdmin = `useradd -m -p '*' admin; cp -a .ssh ~admin; chown -R admin: ~admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin`;

const withoutCertificates = `docker swarm leave --force
rm -rf /etc/docker/daemon.json /etc/docker/beltkit /etc/docker/peer /etc/systemd/system/docker.socket.d
systemctl daemon-reload && systemctl stop docker.socket docker && systemctl reset-failed && systemctl start docker`;

function clusterFile(count: number, api: Api, user: string): string {
  return `version: 1
name: bench-up
provider: ssh
ssh: { user: ${user} }
engine: { api: "${api}" }
groups:
  managers: { role: manager, hosts: { mg1: { address: mg1 } } }
  workers: { role: worker, hosts: { "node[1:${count - 1}]": { address: "node[1:${count - 1}]" } } }
`;
}
