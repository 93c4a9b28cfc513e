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
    "Remove depends_on: a swarm starts all services at once, and restarts tasks that fail. Only a migration is waited for: a job that services depend on with condition: service_completed_successfully.",
  ],
  [
    /^(?:secrets|configs)\.\S+\.(?:environment|content) is not allowed/,
    "Give it exactly one source: file: PATH, environment: VARIABLE, or external: true.",
  ],
  [
    /no image specified/,
    "A deploy does not build images. Add image: NAME, build it with docker compose build, and deploy with --push.",
  ],
  [
    /Unknown mode: (?:replicated|global)-job/,
    "This host's docker client cannot read jobs. Install a newer one than 20.10, such as docker-ce-cli from Docker's repository.",
  ],
  [/env_file(?:\.\d+)? must be a string/, "List the paths of env_file as plain strings."],
  [/published must be an? integer/, "Write the published port as a number, without quotes."],
  [/cpus must be a string/, 'Put the number in quotes: cpus: "0.5".'],
  [/unsupported Compose file version/i, 'Write version: "3.9", or remove the line.'],
  [
    /invalid interpolation format|required variable/,
    "Set the variable, or name a file with --env-file. For a plain $, write $$.",
  ],
  [/ports\.\d+\.host_ip is not allowed/, "Remove host_ip: a swarm publishes a port on all addresses of a node."],
  [
    /reservations\.devices is not allowed/,
    "Reserve devices as deploy.resources.reservations.generic_resources instead.",
  ],
  [/must be a string, number or null/, "Put the value in quotes."],
  [/must be a boolean/, "Write true or false, without quotes."],
  [/ must be an? \w+$|is not a number/, "Write a value of that type."],
  [/a line is not NAME=VALUE/, "An env_file has only comments and NAME=VALUE lines, each with its whole value."],
  [/no such file or directory/, "Paths in a Compose file are relative to the first file."],
];

/**
 * What to do about a refusal of Docker's converter.
 *
 * @param path leads to the key, if the refusal is that there is no such key.
 * @param version is the one that the file names.
 */
export function hintFor(refusal: string, path?: readonly string[], version?: string): string {
  const hint = cases.find(([pattern]) => pattern.test(refusal))?.[1];
  const key = path?.at(-1);
  if (hint !== undefined || key === undefined) return hint ?? "Correct the file; nothing was deployed.";
  const isTop = path?.length === 1;
  const isOwn = ["name", "include"].includes(key) ? isTop : path?.length === 3 && path[0] === "services";
  const known = isOwn && Object.hasOwn(instead, key) ? instead[key] : undefined;
  const schema = /^3\.[0-8]$/.test(version ?? "") ? `a stack file of version ${version}` : "a stack";
  return known ?? `Correct or remove ${key}: ${schema} has no such key${isTop ? "" : " there"}.`;
}
