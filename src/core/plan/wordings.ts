/*
 * The values in the description of a change, for those that come without any: from providers, and in the plan files of 0.3.0 and earlier.
 * Each entry has the first value, and all wordings that were ever used for it. `{}` is a further value, `*` is text that does not count.
 * Saved plans depend on every entry: add wordings, and change none.
 */
const wordings: Readonly<Record<string, readonly string[]>> = {
  // The action says it all.
  "": [
    "engine and certificates",
    "it is stopped",
    "the firewall of the file changed",
    "the host's settings or packages in the file changed",
    "not in the cluster file",
  ],
  certExpiryHours: ["certificates of nodes are valid for {}, should be {}"],
  taskHistory: ["{} ended tasks are kept for each slot, should be {}", "{} tasks are kept for each slot, should be {}"],
  snapshotInterval: ["managers take a snapshot every {} log entries, should be {}"],
  autolock: ["autolock is {}, should be {}"],
  new: ["in group {}, but does not exist yet"],
  existing: ["existing host, in group {}"],
  creating: ["its creation was not finished"],
  failed: [
    "its creation failed: *",
    "the host does not answer: *",
    "it refuses the cluster's key, which is added again",
  ],
  removing: ["its removal was not finished, but it is in the cluster file"],
  image: ["with {}", "image is {}, should be {}"],
  size: ["the size {} is {}", "size is {}, should be {}"],
  region: ["region is {}, should be {}"],
  version: ["the file pins another version of Docker Engine"],
  engine: ["its engine's configuration differs from the file"],
  daemon: ["its daemon.json changes"],
  api: ["the address of its API changes"],
  certificates: ["its certificate changes"],
  proxy: ["its proxy changes"],
  registries: ["its logins to registries change"],
  address: ["the swarm knows it at {}, but it is at {} now"],
  demoted: ["it is demoted before that, and promoted again"],
  unlabel: ["label {} is no longer in the cluster file"],
  label: ['label {} should be "{}"'],
  link: ["it is linked to another machine"],
  availability: ["should be {}", "an unfinished command set it to *, should be {}"],
  role: ["as a {} of the swarm", "role is {}, should be {}"],
  vote: ["role is manager, but it has no vote", "role is worker, but it still has a vote"],
  stale: ["a node whose machine is gone", "a node that its machine has left"],

  key: ["add the cluster's SSH key to the *"],
  resourceGroup: ["create the resource group {} in {}"],
  placement: ["create the placement group {}", "create a server group that keeps the managers on different hosts"],
  network: [
    "create a private network in {} with {}",
    "create a private network in {}",
    "create a private network with {}",
    "create the network {} with {}",
  ],
  subnet: ["create a subnet in {}"],
  gateway: ["connect the private network to the internet", "create a router to the external network {}"],
  open: ["open {} to {} on {}"],
  close: ["close all other ports on {}", "close {} to {} on {}"],
  firewall: ["put the firewall {} around all machines", "put the security group {} around the private network"],
  balancer: ["create a balancer for {} in front of {}"],
  haproxy: ["set up HAProxy on {} for {} in front of {}"],
  updateHaproxy: ["update HAProxy on {}, which undoes *", "update HAProxy on {}"],
  startHaproxy: ["start HAProxy on {}, which undoes *", "start HAProxy on {}"],
  forward: ["forward {} to port {} of the targets", "forward {} to port {} instead of {}"],
  unforward: ["stop forwarding {}"],
  proxyProtocol: ["turn the PROXY protocol {}"],
  removeBalancer: ["remove the balancer {}"],
  replaceBalancer: ["replace the balancer {}: {}"],
  disk: [
    "create the empty disk {} of {} GiB, mounted on {}; to use *",
    "create the empty disk {} of {} GiB, mounted on {}",
  ],
  grow: ["grow the disk {} from {} to {} GiB; it cannot shrink again"],
  record: ["point {} at {} instead of {}", "point {} at {}"],
  ttl: ["set the TTL of {} to {} s"],
  removeRecord: ["remove the DNS name {}"],
};

/** A value may hold `; ` only between quotes: elsewhere, the next clause begins there. */
const patterns = Object.entries(wordings).flatMap(([name, texts]) =>
  texts.map((text) => {
    const source = text
      .replaceAll(".", "\\.")
      .replaceAll("*", ".*")
      .replace('"{}"', '"(.*?)"')
      .replaceAll("{}", "([^;]*?)");
    return { name, pattern: new RegExp(`^${source}(?:; |$)`, "s") };
  }),
);

/** The values that a description names; `undefined` for a wording that is not known, such as a plug-in's. */
export function valuesIn(description: string): readonly string[] | undefined {
  if (description === "") return [];
  for (const { name, pattern } of patterns) {
    const [clause, ...values] = pattern.exec(description) ?? [];
    if (clause === undefined) continue;
    const rest = valuesIn(description.slice(clause.length));
    return rest && [...(name ? [name] : []), ...values, ...rest];
  }
  return undefined;
}
