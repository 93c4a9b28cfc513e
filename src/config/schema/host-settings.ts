import { z } from "zod";
import { Secret } from "../../util/secret.ts";

/**
 * What thousands of nodes need. A name in place of the settings, because all of them are needed together, and none shows its lack in
 * a clear message.
 */
const largeSwarm: Readonly<Record<string, number>> = {
  // A node talks to all others: a full table of neighbors drops packets to those that are missing in it.
  "net.ipv4.neigh.default.gc_thresh1": 8192,
  "net.ipv4.neigh.default.gc_thresh2": 32_768,
  "net.ipv4.neigh.default.gc_thresh3": 65_536,
  // After a manager's restart, thousands of nodes connect to the others within seconds.
  "net.core.somaxconn": 8192,
  "net.ipv4.tcp_max_syn_backlog": 8192,
  // The nodes' gossip comes in bursts of small packets.
  "net.core.netdev_max_backlog": 16_384,
  // Every connection through a published port or out of a container is tracked.
  "net.netfilter.nf_conntrack_max": 262_144,
  // Each container's runtime and many programs in them watch files.
  "fs.inotify.max_user_instances": 8192,
};

/** Whether `large-swarm` stands for this setting, among others. */
export function isOfLargeSwarm(key: string): boolean {
  return Object.hasOwn(largeSwarm, key);
}

/** Without these, no container has a network. */
const needed: readonly string[] = ["net.ipv4.ip_forward", "net.bridge.bridge-nf-call-iptables"];

const sysctlKey = z.string().regex(/^[a-z][a-z0-9_]*(\.[A-Za-z0-9_-]+)+$/, {
  error: "must be the name of a sysctl setting, such as vm.max_map_count",
});

const sysctlArguments = { error: "must be a whole number, or one line of letters, digits, spaces and _ : . / -" };

const sysctlValue = z.union([z.int(), z.string().regex(/^[\w:./ -]{1,200}$/, sysctlArguments)], sysctlArguments);

const sysctl = z.record(sysctlKey, sysctlValue).check((context) => {
  for (const key of needed)
    if (context.value[key] !== undefined && String(context.value[key]) !== "1")
      context.issues.push({
        code: "custom",
        input: context.value,
        path: [key],
        message: "must be 1: container networking needs this setting",
      });
});

const engines = /^(docker(\.io|-ce|-cli|-ce-cli|-engine)|containerd(\.io)?|runc|podman-docker)$/;

const packageName = z
  .string()
  .regex(/^[a-z0-9][a-z0-9+.-]+$/, { error: "must be the name of a Debian package" })
  .refine((name) => !engines.test(name), {
    error: "is a Docker Engine package, which belt manages: use engine.version and engine.install instead",
  });

const file = z
  .strictObject({
    path: z
      .string()
      .regex(/^(\/[\w@+-][\w.@+-]*)+$/, { error: "must be the full path of a file, without spaces" })
      .refine((path) => !path.startsWith("/etc/docker/"), {
        error: "is in /etc/docker, which belt manages: use engine.daemon instead",
      })
      .describe("The file's absolute path on the machine. Its folder is created if needed."),
    content: z
      .string()
      .max(65_536)
      .optional()
      .describe("The whole text of the file. It may contain credentials: belt shows and records only the path."),
    from: z
      .string()
      .min(1)
      .optional()
      .describe("A local text file to copy, instead of content. The path is relative to the cluster file."),
    mode: z
      .string()
      .regex(/^0?[0-7]{3}$/, { error: "must be an octal file mode such as 644 or 600" })
      .default("644")
      .describe("The file's permissions, in octal as for chmod. The file belongs to root."),
  })
  .refine(({ content, from }) => (content === undefined) !== (from === undefined), {
    error: 'needs either "content" or "from", but not both',
  });

const script = z.string().min(1).max(65_536).optional();

const hooks = z.strictObject({
  afterReach: script.describe("A script that runs before Docker Engine is installed, for example to mount a disk."),
  beforeJoin: script.describe(
    "A script that runs after Docker Engine is configured, before the machine joins the swarm.",
  ),
  healthy: script.describe(
    "A health check that must succeed before belt changes another machine; belt retries it for up to five minutes. It runs after each upgrade, after each engine restart for new settings, and on the first machine that gets any other change to the host section.",
  ),
});

/** The scripts that users may add. */
export type HookName = keyof z.output<typeof hooks>;

/** `host` of the cluster file, and of a group. */
export const hostSettings = z.strictObject({
  sysctl: z
    .union([z.literal("large-swarm"), sysctl], { error: "must be large-swarm, or a map of settings" })
    .default({})
    .describe(
      "Kernel settings, such as vm.max_map_count: 262144, or large-swarm for a preset for thousands of nodes. A setting that you remove here returns to its earlier value.",
    ),
  packages: z
    .array(packageName)
    .default([])
    .describe(
      "Packages to install with apt, such as nfs-common. A package that you remove from this list stays installed.",
    ),
  files: z
    .array(file)
    .default([])
    .describe(
      "Files that belt writes on each machine, and rewrites when they differ. A file that you remove from this list stays on the machines.",
    ),
  hooks: hooks
    .default({})
    .describe(
      "Your own shell scripts, which run on the machines as root. afterReach and beforeJoin run again only when their text changes, or after a failure.",
    ),
});

/** The settings by name, each as the kernel shows it, and the packages. */
export interface HostSpec {
  readonly sysctl: Readonly<Record<string, string>>;
  readonly packages: readonly string[];
  readonly files: readonly HostFile[];
  /** Scripts for sh. They may contain credentials. */
  readonly hooks: { readonly [Name in HookName]?: Secret };
}

/** A file of root's on a host. */
export interface HostFile {
  readonly path: string;
  readonly content: Secret;
  /** `600` */
  readonly mode: string;
}

type Written = z.output<typeof hostSettings>;

/** The settings of a valid file, in an order that does not depend on the file's. Of several, the later ones win. */
export function hostSpecOf(...written: readonly Written[]): HostSpec {
  const values = written.flatMap(({ sysctl }) => Object.entries(sysctl === "large-swarm" ? largeSwarm : sysctl));
  const hooks = written.flatMap((one) => Object.entries(one.hooks)).filter(([, text]) => text !== undefined);
  const files = new Map(written.flatMap((one) => one.files.map((file) => [file.path, file] as const)));
  return {
    sysctl: Object.fromEntries(sorted(new Map(values.map(([key, value]) => [key, String(value)])))),
    packages: [...new Set(written.flatMap(({ packages }) => packages))].sort(),
    hooks: Object.fromEntries(hooks.map(([name, text]) => [name, new Secret(text)])),
    files: sorted(files).map(([path, { content = "", mode }]) => ({
      path,
      content: new Secret(content),
      mode: mode.slice(-3),
    })),
  };
}

function sorted<T>(entries: ReadonlyMap<string, T>): readonly (readonly [string, T])[] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The settings of a group's hosts. */
export function hostSpecFor(
  {
    host,
    groupHosts,
  }: { readonly host?: HostSpec | undefined; readonly groupHosts?: Readonly<Record<string, HostSpec>> | undefined },
  group: string,
): HostSpec | undefined {
  return groupHosts?.[group] ?? host;
}
