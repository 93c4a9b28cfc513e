import { bucket } from "../world/files.ts";

export const deploy = "stack deploy -c stack.yml shop --resolve-image never --grace 15s --timeout 2m";
export const restore = "volume restore shop_data --replace --timeout 1m";
export const share = "export ../shop.age --with-ca --overwrite";
export const giveAccess = "access add {operator} --public-key ../{operator}.pub --overwrite";

/**
 * The commands of each topic. `(a|b)` is a choice, `{node}` stands for something that exists, and the words before a colon are a
 * condition for the line.
 */
export const commands: Readonly<Record<string, readonly string[]>> = {
  always: ["up", deploy],
  stacks: [
    "stack rollback shop --grace 15s --timeout 2m",
    "stack rm shop --timeout 1m",
    "service restart shop_(web|api|db) --grace 15s --timeout 2m",
    "service scale shop_api=(0|1|2) --grace 15s --timeout 2m",
    "rollback shop_(web|api|db) --timeout 2m",
    "run shop_(api|db) --timeout 1m -- true",
    "cp stack.yml shop_api:/tmp/",
    "push --input ../image.tar",
    "rebalance",
  ],
  data: [
    "volume move shop_data {worker} --timeout 1m",
    "service pin shop_db {worker} --timeout 1m",
    "volume backup",
    "volume rm shop_data --node {worker}",
    "evacuate {database} --copy-volumes --timeout 1m",
    "provider: rm {database} --no-file (--copy-volumes|)",
    "backed up: volume verify",
    `backed up: ${restore}`,
    "backed up: volume restore --mounted --replace --timeout 1m",
    "disk: disk rm {worker}/data",
  ],
  nodes: [
    "evacuate {busy} --timeout 1m",
    "swarm drain {busy}",
    "swarm activate {worker}",
    "swarm label {node} rack=(a|b)",
    "swarm promote {worker}",
    "swarm demote {manager}",
    "swarm leave {node}",
    "swarm join {manager} {worker}",
    "swarm init {node}",
    "recover --steady 5s",
    "autolock: swarm unlock",
  ],
  machines: [
    "provider: scale (workers=2|workers=3|managers=1) (--copy-volumes|)",
    "provider: rm {machine} --no-file (--copy-volumes|--allow-data-loss|)",
    "provider: stop {machine}",
    "provider: start {machine}",
    "provider: restart ({machine}|node[1:2] --together)",
    "local: resize {node} (1gb|2gb)",
    "local: create 1gb spare1",
    "hosts: release {machine} --no-file (--copy-volumes|)",
    "bootstrap {machine}",
    "refresh",
  ],
  rollouts: [
    "restart --engine ({node}|node[1:2])",
    "upgrade engine {node}",
    "upgrade hosts {machine}",
    "rollout pause",
    "rollout resume",
    "rollout undo",
    "cluster update swarm.taskHistory=(1|5)",
  ],
  traffic: [
    "provider: restart ({balancer}|{balancers})",
    "restart --engine {worker}",
    "evacuate {worker} --timeout 1m",
  ],
  access: [
    giveAccess,
    "access rm {operator} (--rotate|||)",
    share,
    "import ../shop.age",
    "rotate (ssh|tokens|swarm-ca|ca --now)",
    "swarm tokens rotate",
    "autolock: swarm unlock-key rotate",
  ],
  upkeep: [
    "backup",
    "backup prune --keep 1d",
    `restore ${bucket} --steady 5s`,
    "prune",
    "lock break",
    "keys encrypt",
    "keys decrypt",
    "scp stack.yml {machine}:/tmp/",
    "active {manager}",
    "watcher: watch --once",
    "watcher: watch pause",
    "watcher: watch resume",
    "watcher: watch install {manager}",
    "watcher: watch uninstall",
  ],
};

/** How every history ends. */
export const down = "down shop";

/** Commands that change something and are no step, with the reason. */
export const leftOut: Readonly<Record<string, string>> = {
  ssh: "runs the user's own command; faults stand for those, and advice that has one is followed",
  docker: "like ssh",
  exec: "runs the user's own command in a task",
  use: "selects a cluster, and each folder has only one",
  "cluster new": "makes another cluster, and changes nothing in this one",
  context: "changes only the settings of the user's docker client",
  "image bake": "changes the images that all tests on this host share",
  "image rm": "changes the images that all tests on this host share",
};
