import type { World } from "../checker/history.ts";
import { groupsOf } from "./machines.ts";

export const bucket = "s3://backups/shop";

/** The cluster file with which a history begins. */
export function clusterFile(world: World, { file, hosts }, { host, imagePort, s3Url, url, bind }): object {
  const having = (feature: string, value) => (world.features.includes(feature) ? value : undefined);
  const members = (group: string) => {
    const names = groupsOf(world)[group];
    return hosts
      ? { hosts: Object.fromEntries(names.map((name) => [name, hosts[name]])) }
      : { machines: names.join(" ") };
  };
  const hasBalancer = world.balancers > 0;
  // In place of a registry, so that each new node has the image.
  const beforeJoin = `bash -c 'docker load </dev/tcp/${host}/${imagePort}'; install -d -o 70 -g 70 -m 700 /srv/data/pg`;
  return {
    version: 1,
    name: "shop",
    ...file,
    host: { hooks: { beforeJoin } },
    swarm: having("autolock", { autolock: true }),
    pinToData: world.data === "unpinned" || undefined,
    rollout: { hold: "8s" },
    backup: { to: bucket, volumes: { endpoint: s3Url, keep: "24h,7d" } },
    watch: having("watcher", { restartAfter: "20s", notify: { webhook: `${url}/alert` } }),
    balancer: hasBalancer ? { on: "edge", groups: ["workers"], ports: [80], drain: "2s" } : undefined,
    dns: having("dns", {
      provider: "rfc2136",
      zone: bind.zone,
      ttl: 1,
      options: bind.options,
      records: { www: hasBalancer ? "balancer" : "workers" },
    }),
    groups: {
      managers: { role: "manager", ...members("managers"), availability: having("drained managers", "drain") },
      workers: {
        role: "worker",
        ...members("workers"),
        labels: { tier: "web" },
        overrides: having("mixed engines", { node2: { image: "debian-12-docker" } }),
        disks: world.data === "disk" ? { data: { size: 1, mount: "/srv/data" } } : undefined,
      },
      edge: hasBalancer ? { role: "none", ...members("edge") } : undefined,
    },
  };
}

/**
 * The application. `web` runs on every worker and has a health check. `api` is one task without a check, which needs its
 * dependency and many file descriptors to start. `migrate` reports each run. Ports are published on the hosts, since not every kernel has the routing mesh.
 */
export function stackFile({ data, backup }: World, { url }): object {
  const service = (script: string | undefined, ports: readonly number[], { deploy, ...rest }) => ({
    image: "localhost:1/postgres:1",
    command: script && ["sh", "-ec", script.replaceAll("$", "$$$$")],
    ports: ports.map((published) => ({ published, target: script ? 8080 : published, mode: "host" })),
    deploy: { endpoint_mode: "dnsrr", ...deploy },
    ...rest,
  });
  const serve = "echo ok >/tmp/index.html; httpd -p 8080 -h /tmp; trap exit TERM; sleep $LIFE & wait; exit 1";
  const dump = {
    "belt.backup.dump": "pg_dump --clean --if-exists postgres | gzip",
    "belt.backup.load": "until pg_isready -q; do sleep 1; done; gunzip | psql -q -1 -v ON_ERROR_STOP=1",
  };
  return {
    version: "3.8",
    services: {
      web: service(serve, [80], {
        environment: { LIFE: "1d" },
        healthcheck: { test: "wget -qO- 127.0.0.1:8080", interval: "4s" },
        deploy: { mode: "global", placement: { constraints: ["node.labels.tier==web"] } },
      }),
      api: service(`[ $(ulimit -n) -gt 1000 ] && wget -qO- ${url}/dependency || LIFE=1; ${serve}`, [81], {
        environment: { LIFE: "1d", RELEASE: "$RELEASE" },
        depends_on: { migrate: { condition: "service_completed_successfully" } },
      }),
      migrate: service(`run=$(wget -qO- ${url}/begin/$RELEASE); $WORK; wget -qO- ${url}/end/$run`, [], {
        environment: { WORK: "sleep 2", RELEASE: "$RELEASE" },
        deploy: { mode: "replicated-job" },
      }),
      db: service(undefined, [5432], {
        environment: { POSTGRES_PASSWORD_FILE: "/run/secrets/password", PATH: "/dash:/bin" },
        secrets: ["password"],
        volumes: ["data:/var/lib/postgresql/data"],
        deploy: {
          labels: backup === "dump" ? dump : { "belt.backup": "stop" },
          placement: { constraints: data === "unpinned" ? [] : ["node.hostname==$DB_NODE"] },
        },
      }),
    },
    secrets: { password: { file: "../password" } },
    volumes: { data: data === "disk" ? { driver_opts: { type: "none", o: "bind", device: "/srv/data/pg" } } : {} },
  };
}
