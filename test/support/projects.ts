import { globSync } from "node:fs";
import path from "node:path";
import type { Need } from "./needs.ts";

/** Test files that need the same of the host and may run beside each other. */
export interface Project {
  /** Begins with what runs it: `npm test` is the gate, the others are `npm run test:long` and `npm run test:vm`. */
  readonly name: `${"gate" | "long"}:${string}` | "vm";
  /** `undefined` runs everywhere. */
  readonly need?: Need;
  /** Globs below the root of the repository. A file belongs to the first project that names it. */
  readonly include: readonly string[];
}

export const projects = [
  { name: "vm", include: ["test/vm/*.test.ts"] },
  // Beside a private sshd, or with mounts of their own.
  {
    name: "gate:root",
    need: "root",
    include: [
      "test/ssh/{config,connect,early-login,exec,fan-out,login-shell,open-socket,scp,terminal,write-file}.test.ts",
      "test/ssh/openssh/{connect-as-operator,login-causes,master}.test.ts",
      "test/hostile/own-ssh.test.ts",
      "test/core/redial.test.ts",
      "test/support/fence.test.ts",
      "test/state/without-proc.test.ts",
      "test/integration/{full-disk,others-hosts,refused-hosts}.test.ts",
    ],
  },
  {
    name: "gate:browser",
    need: "chromium",
    include: ["test/cli/{report,ui}/browser.test.ts", "test/release/site-browser.test.ts"],
  },
  // The package as its users install it.
  { name: "gate:package", include: ["test/e2e/{package,provider-package}.test.ts"] },
  {
    name: "gate:clouds",
    include: ["test/clouds/*.test.ts", "test/providers/{aws,azure,digitalocean,hetzner,openstack}/*.test.ts"],
  },
  {
    name: "gate:machines",
    need: "machines",
    include: [
      "test/e2e/{images,lifecycle,readme,workload}.test.ts",
      "test/integration/{faults,given-hosts}.test.ts",
      "test/promises/scripts/scaling.test.ts",
    ],
  },
  // No machines, but minutes of a processor.
  {
    name: "long:sweeps",
    need: "strace",
    include: [
      "test/sweeps/*.test.ts",
      "test/long/{access-histories,compose-reference,data-matrix,faulty-engines,template-pairs,workflow}.test.ts",
      "test/long/{large-swarm,thousands,watch-month,watch-volumes}.test.ts",
      "test/long/{cloud-calls,cloud-kills,keys-across-folders,openstack-api,other-folders}.test.ts",
      "test/promises/stored/{cloud-files,plans}.test.ts",
    ],
  },
  // More than four machines at once.
  {
    name: "long:large",
    need: "machines",
    include: [
      "test/long/{backup,balancer,evacuate,identity,many-tasks,membership,recover,rolls,rotate-hosts,sixty,ui,upgrade,watch}.test.ts",
      "test/long/{aws,azure,cloud-test*,digitalocean,hetzner,openstack}.test.ts",
      // It counts everything in a project that other files use too.
      "test/long/openstack-kills.test.ts",
    ],
  },
  {
    name: "long:machines",
    need: "machines",
    include: [
      "test/{long,integration,e2e,promises/scripts}/*.test.ts",
      "test/hostile/{neighbours,other-users}.test.ts",
    ],
  },
  // Whole commands, on a simulated cluster or as processes, and what else takes seconds.
  {
    name: "gate:commands",
    include: [
      "test/{promises,hostile,commands,api}/**/*.test.ts",
      "test/{belt,bin,install,kept-code,recovery-page,summary}.test.ts",
      "test/cli/{interrupted,own-proxy,waits}.test.ts",
      "test/{ops/rollout/engine-restarts,state/keys/vault,config/edit-styles,core/variables}.test.ts",
      "test/util/fs/file-lock.test.ts",
    ],
  },
  { name: "gate:quick", include: ["test/**/*.test.ts"] },
] as const satisfies readonly Project[];

export type ProjectName = (typeof projects)[number]["name"];

/** The test files that match, as paths from the root of the repository, sorted. */
export function filesMatching(include: readonly string[], exclude: readonly string[] = []): readonly string[] {
  const cwd = path.resolve(import.meta.dirname, "../..");
  // The recorded releases have tests of their own, which the tests of the promises run.
  return globSync(include, { cwd, exclude: [...exclude, "test/promises/releases/**"] }).sort();
}

/** The files of a project. */
export function filesOf(project: Project): readonly string[] {
  const earlier = projects.slice(
    0,
    projects.findIndex(({ name }) => name === project.name),
  );
  return filesMatching(
    project.include,
    earlier.flatMap(({ include }) => include),
  );
}
