interface Edit {
  readonly topic: string;
  /** A condition that must hold. */
  readonly needs?: string;
  /** An edit of the cluster file is followed by `up`, one of the stack by a deploy. */
  readonly file: "cluster" | "stack";
  /** The key, with slashes between its parts. */
  readonly key: string;
  readonly value: (old) => unknown;
  /** A mistake, which the next repair takes back. */
  readonly isBad?: true;
}

const inStack = (topic, key, value) => ({ topic, file: "stack", key: `services/${key}`, value });
const inCluster = (topic, key, value, needs?) => ({ topic, file: "cluster", key, value, needs });
const bad = (edit) => ({ ...edit, isBad: true });
const next = (old = 1) => old + 1;

/** What users change in their files. Each edit of the stack is a new release, with a migration. */
export const edits: Readonly<Record<string, Edit>> = {
  "new api": inStack("always", "api/environment/BUILD", next),
  "new web": inStack("stacks", "web/environment/BUILD", next),
  "new database": inStack("data", "db/environment/BUILD", next),
  "api changes its mode": bad(inStack("stacks", "api/deploy/mode", () => "global")),
  "api crashes at once": bad(inStack("stacks", "api/environment/LIFE", () => "1")),
  "api crashes after a while": bad(inStack("stacks", "api/environment/LIFE", () => "25")),
  "wrong health check": bad(inStack("stacks", "web/healthcheck/test", () => "false")),
  "migration fails": bad(inStack("stacks", "migrate/environment/WORK", () => "false")),
  "dump fails": {
    ...bad(inStack("data", "db/deploy/labels/belt.backup.dump", () => "pg_dump misspelled | gzip")),
    needs: "dump backups",
  },

  "engine setting": inCluster("rollouts", "engine/daemon/max-concurrent-uploads", next),
  "host setting": inCluster("machines", "host/sysctl/net.ipv4.tcp_keepalive_probes", next),
  "node label": inCluster("nodes", "groups/workers/labels/row", (old) => (old === "a" ? "b" : "a")),
  "autolock switched": inCluster("upkeep", "swarm/autolock", (old) => !old),
  "larger disk": inCluster("data", "groups/workers/disks/data/size", next, "disk"),
  "balancer checks a page": inCluster("traffic", "balancer/check/path", () => "/index.html"),
  "another record": inCluster("traffic", "dns/records/admin", () => "managers", "dns"),
  "engine starts no container": bad(inCluster("rollouts", "engine/daemon/log-driver", () => "fluentd")),
  "engine starts no api": bad(
    inCluster("rollouts", "engine/daemon/default-ulimits/nofile", () => ({ Name: "nofile", Soft: 500, Hard: 500 })),
  ),
  "balancer checks a missing page": bad(inCluster("traffic", "balancer/check/path", () => "/missing")),
  "unexpected PROXY header": bad(inCluster("traffic", "balancer/proxyProtocol", () => true)),
  "record in another zone": bad(inCluster("traffic", "dns/records/www.child", () => "workers", "dns")),
};
