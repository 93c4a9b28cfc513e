/** One command line, without `belt`. */
export interface Step {
  readonly words: readonly string[];
  /** Whether scripts read its text, which then may not change. */
  readonly isText?: true;
  /** Whether its exit code and values differ between hosts, so that only its keys are compared. */
  readonly dependsOnHost?: true;
}

/** The cluster file that the session begins with. */
export const clusterFile = `version: 1
name: shop
provider: world
engine: { install: never, api: "off" }
groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: "w[1:2]" }
`;

/** A public key of age: a passphrase would take seconds. */
const recipient = "age1mex8cdfqawav05ejj4089u7s6yv9nar6lcarpf5yrvvsxa36w55qntqx9d";

const json = (line: string): Step => ({ words: [...line.split(" "), "--json"] });
const change = (line: string): Step => json(`${line} --yes`);
const plain = (line: string): Step => ({ words: line.split(" ") });
const text = (line: string): Step => ({ ...plain(line), isText: true });

/** What is typed on a simulated cluster. Each release records the steps that it understands, so steps may only be added. */
export const session: readonly Step[] = [
  ...["--version", "-V", "-v", "--help", "-h", "help up", "__complete -- u"].map(plain),
  ...["init box1 box2 box3", "init box[1:5] --name shop", "init mg1=ops@203.0.113.11:2222 box2 --jump gate"].map(text),
  ...[
    "version",
    "template ls",
    "provider ls",
    "policy digitalocean",
    "image ls",
    "plan",
    "plan --detailed-exit-code",
    "up --dry-run",
  ].map(json),
  change("up"),
  ...[
    "ls",
    "ls --names",
    "inspect w1",
    "inspect --journal",
    "inspect w1 --journal",
    "status",
    "status --wait ready=3",
  ].map(json),
  ...["status --timeout 5m", "swarm status", "cluster ls", "lock show", "refresh", "plan"].map(json),
  ...["ls --names", "cluster ls --names", "active", "use"].map(text),
  plain("inventory --list"),
  ...["scale workers=3 --dry-run", "evacuate w1 --dry-run", "rebalance --dry-run", "recover --dry-run"].map(json),
  ...["scale workers=3", "cluster update limits.maxMachines=50", "bootstrap w1", "resize w3 2gb"].map(change),
  { words: ["swarm", "label", "--json", "w1", "--", "disk=ssd"] },
  ...["swarm drain w1", "swarm activate w1", "evacuate w1", "swarm activate w1", "rebalance"].map(change),
  ...["stop w1", "start w1", "restart w1", "swarm promote w[1:2]", "swarm demote w[1:2]", "swarm unlock"].map(change),
  ...["upgrade hosts --hold 1s", "upgrade engine --hold 1s", "rollout undo --hold 1s"].map(change),
  ...["rollout status", "access ls"].map(json),
  ...[`backup --to backups --recipient ${recipient}`, "backup ls backups", "backup prune backups --keep 7d"].map(
    change,
  ),
  ...["create 1gb extra", "swarm init mg1", "swarm join mg1 extra", "swarm leave extra", "rm extra"].map(change),
  change("rm mg1"),
  json("report"),
  { ...json("doctor"), dependsOnHost: true },
  change("down shop"),
];
