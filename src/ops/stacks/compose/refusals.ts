/** What to write instead of a key that Compose has and a stack has not. */
const instead: Readonly<Record<string, string>> = {
  name: "Remove name: the stack's name is the argument of the command.",
  include: "Remove include, and name each file with its own -c.",
  extends: "Share settings with a YAML anchor (<<: *common), or name a second file with -c.",
  profiles: "Put these services into a file of their own, and add it with -c when you want them.",
  scale: "Write deploy.replicas instead.",
  platform: "Write deploy.placement.constraints: [node.platform.arch==ARCH] instead.",
  pull_policy: "Remove pull_policy: a node pulls the image whenever a task starts there.",
  develop: "Remove develop, or keep it in a file that only docker compose reads.",
  mem_limit: "Write deploy.resources.limits.memory instead.",
  memswap_limit: "Write deploy.resources.limits.memory instead.",
  mem_reservation: "Write deploy.resources.reservations.memory instead.",
  pids_limit: "Write deploy.resources.limits.pids instead.",
  cpus: 'Write deploy.resources.limits.cpus: "0.5" instead.',
  cpu_quota: 'Write deploy.resources.limits.cpus: "0.5" instead.',
  cpu_shares: 'Write deploy.resources.reservations.cpus: "0.5" instead.',
  cpuset: 'Write deploy.resources.limits.cpus: "0.5" instead.',
  group_add: "Write user: UID:GID instead.",
  volumes_from: "Mount the same named volume in both services, and keep them on one node with a constraint.",
  volume_driver: "Give the volume a driver under the top-level volumes instead.",
  devices: "Reserve devices as deploy.resources.reservations.generic_resources instead.",
  gpus: "Reserve a GPU as deploy.resources.reservations.generic_resources instead.",
};

const cases: readonly (readonly [RegExp, string])[] = [
  [
    /depends_on must be a list/,
    "Remove depends_on: a swarm starts all services at once, and starts again those that fail. For a migration, use belt run.",
  ],
  [
    /(?:secrets|configs)\.\S+ Additional property (?:environment|content) /,
    "Write the value into a file, and name that with file: instead.",
  ],
  [
    /no image specified/,
    "A deploy builds nothing. Add image: NAME, build it with docker compose build, and deploy with --push.",
  ],
  [/env_file(?:\.\d+)? must be a string/, "List the paths of env_file as plain strings."],
  [/published must be an? integer/, "Write the published port as a number, without quotes."],
  [/cpus must be a string/, 'Put the number in quotes: cpus: "0.5".'],
  [
    /unsupported Compose file version/i,
    'Write version: "3.9", or remove the line where the docker client is 23 or newer.',
  ],
  [
    /invalid interpolation format|required variable/,
    "Set the variable, or name a file with --env-file. For a plain $, write $$.",
  ],
  [/no such file or directory/, "Paths in a Compose file are relative to the first file."],
];

/** What to do about a refusal of Docker's converter. */
export function hintFor(refusal: string): string {
  const key = /Additional property (\S+) is not allowed/.exec(refusal)?.[1];
  const forbidden = [...refusal.matchAll(/^(\w+): /gm)].map(([, name = ""]) => name);
  const known = [...(key === undefined ? forbidden : [key])].filter((name) => Object.hasOwn(instead, name));
  return (
    cases.find(([pattern]) => pattern.test(refusal))?.[1] ??
    (known.map((name) => instead[name]).join(" ") ||
      (key === undefined
        ? "Correct the file; nothing was deployed."
        : `Correct or remove ${key}: a stack has no such key.`))
  );
}
