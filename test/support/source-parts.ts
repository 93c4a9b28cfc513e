import { capabilities } from "./capabilities.ts";

/** The parts of the long tests. `engines` repeats some files of the others on other versions of Docker Engine. */
export const allParts: readonly string[] = [...Object.keys(capabilities), "engines"];

/**
 * The parts that a change to a file calls for; every glob that matches counts. Nearly all parts run the lower layers, so those
 * name the parts that test them hardest. Where each subfolder is a subject of its own, there is no `**`: a new one needs a line.
 */
export const partsBySource: Readonly<Record<string, readonly string[]>> = {
  "src/*": ["packages", "promises"],
  "src/api/**": ["apply", "docs", "promises"],
  "src/api/{backup-store,check-restore}.ts": ["backup"],
  "src/api/{hosts,inspect-hosts}.ts": ["hosts"],
  "src/api/{health,watch*}.ts": ["doctor", "watch"],
  "src/api/{machines,nodes,services}.ts": ["drain", "membership"],
  "src/api/overview.ts": ["ui"],
  "src/api/resume-rollout.ts": ["rollout"],
  "src/api/stacks.ts": ["stacks"],
  "src/api/tasks.ts": ["tasks"],
  "src/api/volumes.ts": ["volumes"],
  "src/{api,cli/commands/machines}/disks.ts": ["disks"],
  "src/{api,cli/commands/swarm}/{prune,push}.ts": ["images"],
  "src/compat/**": ["promises"],

  "src/cli/*": ["docs", "promises"],
  "src/cli/{arguments,docker,host,log,prompts,render}/**": ["docs", "promises"],
  "src/cli/completion/**": ["packages"],
  "src/cli/{report,ui}/**": ["ui"],
  "src/cli/commands/access/**": ["keys", "operators"],
  "src/cli/commands/backup/**": ["backup", "promises", "recovery"],
  "src/cli/commands/cluster/**": ["apply", "docs", "hosts", "promises"],
  "src/cli/commands/{machines,swarm}/**": ["drain", "membership", "promises"],
  "src/cli/commands/remote/**": ["docs", "operators", "promises"],
  "src/cli/commands/rollout/**": ["rollout"],
  "src/cli/commands/stacks/**": ["promises", "stacks"],
  "src/cli/commands/swarm/unlock.ts": ["recovery"],
  "src/cli/commands/tasks/**": ["promises", "tasks"],
  "src/cli/commands/tools/**": ["docs", "doctor", "ui"],
  "src/cli/commands/volumes/**": ["volumes"],
  "src/cli/commands/watch/**": ["watch"],

  "src/ops/access/**": ["keys", "operators"],
  "src/ops/apply/**": ["apply", "kills", "membership", "promises", "scale"],
  "src/ops/backup/**": ["backup", "engines", "promises"],
  "src/ops/doctor/**": ["doctor", "watch"],
  "src/ops/drain/**": ["drain", "rollout", "volumes"],
  "src/ops/{images,prune}/**": ["images"],
  "src/ops/membership/**": ["apply", "drain", "kills", "membership"],
  "src/ops/overview/**": ["ui"],
  "src/ops/recovery/**": ["backup", "engines", "recovery"],
  "src/ops/rollout/**": ["kills", "rollout"],
  "src/ops/rotate/**": ["keys", "kills"],
  "src/ops/stacks/**": ["promises", "stacks"],
  "src/ops/tasks/**": ["promises", "tasks"],
  "src/ops/volumes/**": ["volumes"],
  "src/ops/watch/**": ["watch"],

  "src/core/*": ["apply", "hosts", "kills"],
  "src/core/data/**": ["drain", "stacks", "volumes", "watch"],
  "src/core/health/**": ["balancer", "doctor", "drain", "promises", "rollout"],
  "src/core/hosts/**": ["bootstrap", "hosts", "rollout"],
  "src/core/machines/**": ["apply", "clouds", "kills"],
  "src/core/{observe,plan,run}/**": ["apply", "kills", "membership", "promises", "scale"],
  "src/core/plugins/**": ["docs", "packages"],
  "src/core/resources/**": ["balancer", "clouds", "disks"],
  "src/core/shared/**": ["operators", "watch"],
  "src/core/traffic/**": ["balancer", "drain", "rollout"],

  "src/{conformance/**,providers/*}": ["clouds", "hosts", "laptop", "local"],
  "src/providers/{aws,azure,cloud,digitalocean,hetzner,openstack}/**": ["clouds"],
  "src/providers/dns/**": ["balancer"],
  "src/providers/docker/**": ["laptop"],
  "src/providers/local/**": ["apply", "disks", "local"],
  "src/providers/resources/**": ["balancer", "clouds", "disks"],
  "src/providers/ssh/**": ["hosts"],

  "src/config/**": ["apply", "docs", "promises"],
  "src/pki/**": ["bootstrap", "keys", "operators"],
  "src/ssh/**": ["bootstrap", "doctor", "hosts", "operators", "tasks"],
  "src/state/**": ["apply", "backup", "keys", "kills", "operators", "promises"],
  "src/swarm/**": ["drain", "engines", "membership", "recovery", "scale", "stacks", "tasks"],
  "src/util/**": ["apply", "kills", "local", "packages", "promises"],

  "page/**": ["ui"],
  "templates/**": ["balancer", "docs", "stacks"],
  "{docs/*.md,docs/providers/**,examples/**}": ["docs"],
  "{belt,install,package.json,tsconfig.build.json,release/**}": ["packages"],
  "{package-lock.json,vitest.config.ts}": allParts,

  // Tests read or start these without importing them.
  "test/cloud/**": ["clouds"],
  "test/promises/{releases,scripts}/**": ["promises"],
  "test/support/clouds/**": ["clouds"],
  "test/support/fleet/**": ["scale"],
  "test/support/{images,other-engines}.ts": ["engines", "local"],
  "test/support/world/**": ["kills"],
};
