import path from "node:path";
import { readTextIfThere } from "../../util/fs/files.ts";
import { findProgram, pathExists, programFolders } from "../../util/fs/host-files.ts";
import type { FileFault, FileWish } from "../file-request.ts";
import type { Problem, ProviderContext, ProviderSpec } from "../provider.ts";
import { sizeError, sizeFaults, unlimited } from "../size.ts";
import { capacityOf, formatSubnet, parseSubnet, type Subnet, widened } from "../subnet.ts";
import type { Host } from "./host/host.ts";
import { moduleProblems, unloadedModules } from "./host/kernel.ts";
import { movedSubnet } from "./host/network.ts";
import { localOptions } from "./options.ts";

/** Each program that the provider runs, and its Debian package. */
const programs: Readonly<Record<string, string>> = {
  "systemd-nspawn": "systemd-container",
  mmdebstrap: "mmdebstrap",
  ip: "iproute2",
  iptables: "iptables",
  "iptables-save": "iptables",
  "iptables-restore": "iptables",
  flock: "util-linux",
  setsid: "util-linux",
  unshare: "util-linux",
  mount: "mount",
  umount: "mount",
  mountpoint: "util-linux",
};

/** The keys that verify a base image's packages. */
const archiveKeys = { file: "/usr/share/keyrings/debian-archive-keyring.gpg", package: "debian-archive-keyring" };

/** Bits of CapEff that machines need: CAP_NET_ADMIN and CAP_SYS_ADMIN. Source: capability.h */
const capabilities: readonly (readonly [string, bigint])[] = [
  ["CAP_NET_ADMIN", 1n << 12n],
  ["CAP_SYS_ADMIN", 1n << 21n],
];

/** Everything that this host lacks for machines, and everything in the requests that is not possible here. */
export async function findProblems(
  host: Host,
  context: ProviderContext,
  spec: ProviderSpec,
): Promise<readonly Problem[]> {
  const packages = await missingPackages(context);
  return [
    ...(packages.length > 0 ? [lacking(host, packages)] : []),
    ...(await moduleProblems(host)),
    ...(await kernelProblems()),
    ...requestProblems(spec),
    ...(await subnetProblems(host, spec)),
  ];
}

/** The Debian packages to install for what is missing, sorted. */
export async function missingPackages(context: Pick<ProviderContext, "env">): Promise<readonly string[]> {
  const folders = programFolders(context.env);
  const found = await Promise.all(Object.keys(programs).map((name) => findProgram(name, folders)));
  const missing = Object.values(programs).filter((_, index) => found[index] === undefined);
  if (!(await pathExists(archiveKeys.file))) missing.push(archiveKeys.package);
  const canLoad = (await findProgram("modprobe", folders)) !== undefined;
  if (!canLoad && (await unloadedModules()).length > 0) missing.push("kmod");
  return [...new Set(missing)].sort();
}

/** Problems with the requested sizes and network. */
export function requestProblems(spec: ProviderSpec): readonly Problem[] {
  const sizes = new Set(spec.requests.map(({ size }) => size ?? unlimited));
  const messages = [...sizes].flatMap((size) => sizeError(size) ?? []);
  const hint = "Use sizes such as 512mb, 2gb, 2cpu or 2cpu-4gb.";
  return [
    ...messages.map((message) => ({ message, hint })),
    ...[...subnetsIn(spec)].flatMap((one) => tooSmall(one, spec)),
  ];
}

async function subnetProblems({ store }: Host, spec: ProviderSpec): Promise<readonly Problem[]> {
  const desired = [...subnetsIn(spec)];
  if (desired.length === 0) return []; // also without a cluster, as for images
  const known = await store.readCluster(spec.clusterId);
  return desired.flatMap((subnet) => movedSubnet(known, subnet) ?? []);
}

function subnetsIn({ requests }: ProviderSpec): ReadonlySet<string> {
  return new Set(requests.flatMap(({ options }) => localOptions.parse(options).subnet ?? []));
}

function tooSmall(text: string, spec: ProviderSpec): readonly Problem[] {
  const message = roomFault(spec.requests.length, text);
  return message === undefined ? [] : [{ message, hint: "Set `local.subnet` in the cluster file." }];
}

function lacking(host: Host, packages: readonly string[]): Problem {
  const install = `apt-get install -y --no-install-recommends ${packages.join(" ")}`;
  return {
    message: `this host lacks packages that the local provider needs: ${packages.join(", ")}`,
    hint: `Install with: apt-get update && ${install}`,
    fix: {
      title: `Install ${packages.join(", ")} on this host with apt-get`,
      apply: async (signal) => {
        const environment = ["env", "DEBIAN_FRONTEND=noninteractive"];
        await host.command([...environment, "apt-get", "update", "-q"], { signal });
        await host.command([...environment, ...install.split(" ")], { signal });
      },
    },
  };
}

async function kernelProblems(): Promise<readonly Problem[]> {
  const [status = "", mounts = ""] = await Promise.all(
    ["/proc/self/status", "/proc/self/mounts"].map((file) => readTextIfThere(file)),
  );
  const effective = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? "0"}`);
  const lost = capabilities.filter(([, bit]) => (effective & bit) === 0n).map(([name]) => name);
  const problems: Problem[] = [];
  if (lost.length > 0) {
    const hint = "Run belt on the host itself, or in a container started with --privileged.";
    problems.push({
      message: `cannot create machines here, even as root: this process lacks ${lost.join(" and ")}`,
      hint,
    });
  }
  if (!/ cgroup2? /.test(mounts))
    problems.push({
      message: "no cgroup hierarchy is mounted on this host",
      hint: "Mount one with: mount -t cgroup2 none /sys/fs/cgroup",
    });
  return problems;
}

/** The network size of a cluster whose file has no subnet. */
const usualPrefix = 24;

/** Reports invalid sizes, and more machines than the cluster's network can hold. */
export function fileFaults({ sizes, machineCount, options }: FileWish): readonly FileFault[] {
  const { subnet } = localOptions.parse(options ?? {});
  const room = roomFault(machineCount, subnet);
  return [...sizeFaults(sizes), ...(room === undefined ? [] : [{ option: "subnet", message: room }])];
}

/** The message if a network is too small for this many machines, with one that is large enough; undefined if they fit. */
export function roomFault(machineCount: number, text: string | undefined): string | undefined {
  const subnet = text === undefined ? { base: exampleBase, prefix: usualPrefix } : parseSubnet(text);
  if (!subnet || capacityOf(subnet) >= machineCount) return undefined;
  const network = text ?? `the default network (/${usualPrefix})`;
  return `${machineCount} machines do not fit into ${network}: it has room for ${capacityOf(subnet)}; a new cluster can have a larger subnet, such as ${formatSubnet(largeEnough(subnet, machineCount))}`;
}

/** 10.80.0.0, for examples. */
const exampleBase = 10 * 2 ** 24 + 80 * 2 ** 16;

function largeEnough(subnet: Subnet, machineCount: number): Subnet {
  return capacityOf(subnet) >= machineCount ? subnet : largeEnough(widened(subnet), machineCount);
}

/** Environment variables that show that the user has an account with a cloud. */
const clouds: readonly (readonly [string, string])[] = [
  ["DIGITALOCEAN_ACCESS_TOKEN", "DigitalOcean"],
  ["AWS_ACCESS_KEY_ID", "AWS"],
  ["AWS_PROFILE", "AWS"],
  ["AZURE_SUBSCRIPTION_ID", "Azure"],
];

/** Why this user cannot create machines on this system at all, with the ways that would work; `undefined` if they can. */
export async function refuseElsewhere(context: ProviderContext): Promise<Problem | undefined> {
  if (context.platform === "linux" && context.uid === 0) return undefined;
  const seen = cloudsIn(context.env);
  const remark =
    seen.length === 0 ? "" : ` (credentials for ${seen.join(", ")} are set, but the local provider does not use them)`;
  const isLinux = context.platform === "linux";
  const [host] = isLinux ? [] : await sshHosts(context.env);
  const ways = [
    "with Docker running: belt up laptop",
    isLinux ? "as root: sudo belt up" : `as root on Linux: ${host === undefined ? "" : `ssh -t ${host} `}sudo belt up`,
    "on your existing hosts: belt adopt HOST",
    "in a cloud: belt template ls",
  ];
  const lacks = isLinux ? "root to create machines" : `Linux, but this is ${systemName(context.platform)}`;
  return { message: `the local provider needs ${lacks}${remark}`, hint: `Create a swarm ${ways.join("; or ")}` };
}

/** The clouds that the environment has credentials for. */
export function cloudsIn(env: ProviderContext["env"]): readonly string[] {
  return [...new Set(clouds.filter(([variable]) => (env[variable] ?? "") !== "").map(([, cloud]) => cloud))];
}

/** The host names in an SSH configuration, without patterns. Source: ssh_config(5). */
export function hostsOf(config: string): readonly string[] {
  return config.split("\n").flatMap((line) => {
    const names = /^\s*host\s+(.*)$/i.exec(line)?.[1]?.trim().split(/\s+/) ?? [];
    return names.filter((name) => /^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name));
  });
}

async function sshHosts(env: ProviderContext["env"]): Promise<readonly string[]> {
  const { HOME: home } = env;
  if (home === undefined) return [];
  return hostsOf((await readTextIfThere(path.join(home, ".ssh/config")).catch(() => undefined)) ?? "");
}

function systemName(platform: string): string {
  return platform === "darwin" ? "macOS" : platform === "win32" ? "Windows" : platform;
}
