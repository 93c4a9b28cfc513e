/** The long tests by what they prove, for `npm run test:long -- CAPABILITY`. Each file is in exactly one. */
export const capabilities: Readonly<Record<string, readonly string[]>> = {
  apply: [
    "test/e2e/up.test.ts",
    "test/integration/{budget,idempotence,interrupted,strangers,unanswered}.test.ts",
    "test/long/{locks,reconcile}.test.ts",
  ],
  backup: ["test/long/{backup,lost-manager,proven-backup,restore-elsewhere,restore-overlays,restored-copy}.test.ts"],
  balancer: ["test/long/{balancer,balancer-outcomes,bind,haproxy,https}.test.ts"],
  bootstrap: [
    "test/integration/{docker-repository,host-key,proxy,registries}.test.ts",
    "test/long/{bare-images,boot-order,host-networks}.test.ts",
  ],
  clouds: [
    "test/long/cloud-{calls,kills}.test.ts",
    "test/integration/{cloud-hosts,digitalocean*}.test.ts",
    "test/long/{aws,azure,cloud-secrets,cloud-test*,digitalocean*,hetzner,moto*,openstack*,thousands}.test.ts",
  ],
  disks: ["test/long/disks*.test.ts"],
  docs: ["test/e2e/{book,examples}.test.ts", "test/long/{docs,production,tutorial,workflow}.test.ts"],
  doctor: ["test/long/{doctor,faults-*,health}.test.ts"],
  tasks: ["test/long/tasks.test.ts", "test/long/live-tasks.test.ts", "test/long/forward.test.ts"],
  ui: ["test/long/ui.test.ts"],
  volumes: ["test/long/volume-*.test.ts"],
  watch: ["test/long/watch*.test.ts"],
  stacks: ["test/long/{compose-reference,dead-servers,stacks,stack-*,template-pairs}.test.ts"],
  scale: ["test/long/{large-swarm,many-tasks,sixty}.test.ts"],
  drain: ["test/long/{data,data-matrix,evacuate,owners-services,power,requests}.test.ts"],
  hosts: [
    "test/integration/{given-half-way,host-firewall,hosts-in-use,moved-hosts,odd-hosts,ssh-provider}.test.ts",
    "test/long/{adoption,old-access}.test.ts",
  ],
  images: ["test/long/{prune,push}.test.ts"],
  kills: ["test/sweeps/*.test.ts", "test/long/kill-sweep.test.ts"],
  laptop: ["test/integration/docker-provider.test.ts", "test/{e2e,long}/laptop.test.ts"],
  keys: ["test/long/rotate*.test.ts"],
  local: [
    "test/integration/local-provider.test.ts",
    "test/long/mishaps.test.ts",
    "test/hostile/{neighbours,other-users}.test.ts",
  ],
  membership: ["test/long/{identity,membership,promotion,real-swarm,rejoin,slow-join}.test.ts"],
  operators: [
    "test/e2e/export.test.ts",
    "test/integration/access.test.ts",
    "test/long/access-histories.test.ts",
    "test/long/keys-across-folders.test.ts",
    "test/long/other-folders.test.ts",
  ],
  packages: ["test/e2e/{binary,oldest-node}.test.ts", "test/long/package-installs.test.ts"],
  promises: [
    "test/promises/scripts/{backup,deploy,library,pages,power,scaling-repeats}.test.ts",
    "test/promises/stored/{cloud-files,plans}.test.ts",
  ],
  recovery: [
    "test/long/{autolock,cut-off,engine-state,expired,full-manager,paused-manager,recover,restarted-leader,unlock-key}.test.ts",
  ],
  rollout: [
    "test/long/{canary,engine-sources,faulty-engines,old-engine,rolls,undo,upgrade,upgrade-hosts,verdict}.test.ts",
    "test/long/{test-container,unattended}.test.ts",
  ],
};
